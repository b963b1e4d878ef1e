import Keyspace
import TestSupport
import Testing
import Wire

@testable import Durability

/// Values that are written and read in pieces.
@Suite struct LargeValueTests {
    private static let database = DatabaseIndex(rawValue: 0)
    private static let key = Array("large".utf8)

    private func noise(_ count: Int, seed: UInt64) -> [UInt8] {
        var dice = Dice(seed: seed)
        var bytes = (0..<1021).map { _ in UInt8(dice.below(256)) }
        while bytes.count < count { bytes += bytes }
        bytes.removeLast(bytes.count - count)
        return bytes
    }

    enum Write: CaseIterable {
        case none, change, changePages, expire, shrink, grow, overwrite, replace, remove, lease, flush
    }

    @Test(arguments: Write.allCases, [0, 5])
    func aHugeStringIsSavedAsItWas(_ write: Write, afterSteps steps: Int) throws {
        var shard = makeShard()
        let (key, value) = (Self.key, noise(SnapshotEntry.hugeBytes + 100_000, seed: 1))
        store(&shard, "large", value)
        store(&shard, "small", "value")
        var options = SnapshotOptions()
        options.fillsPages = true
        let (before, encoder) = (images(&shard), SnapshotEncoder(options))
        shard.beginSnapshot(into: encoder)
        for _ in 0..<steps { _ = shard.continueSnapshot(atMost: 1000) }
        let found = shard.locate(key.span.raw, shard.hash(key.span.raw), in: Self.database)
        let id = try #require(found)
        switch write {
        case .none: break
        case .change:
            var bytes = shard.mutableValue(of: id)
            bytes.write(key.span.raw, at: value.count - key.count)
        case .changePages:
            for offset in [0, 4094, 1 << 20, 4095, value.count - key.count] {
                var bytes = shard.mutableValue(of: id, changing: offset..<offset + key.count)
                bytes.write(key.span.raw, at: offset)
            }
            // The pages must survive a copy of the whole value too.
            if steps > 0 { store(&shard, "large", noise(value.count, seed: 2)) }
        case .expire: _ = shard.setExpiry(of: id, to: UnixMillis(rawValue: start.rawValue + 1000))
        case .shrink:
            let shorter = shard.resizeValue(of: id, to: value.count - 100)
            _ = shard.resizeValue(of: try #require(shorter), to: value.count)
        case .grow: _ = shard.resizeValue(of: id, to: 2 * value.count)
        case .overwrite: store(&shard, "large", noise(value.count, seed: 2))
        case .replace: store(&shard, "large", "short")
        case .remove: shard.remove(id, in: Self.database)
        case .lease: _ = shard.lease(id)
        case .flush: shard.flush(in: Self.database)
        }
        // Takes the memory that the write has freed, if it has.
        store(&shard, "other", noise(value.count, seed: 3))
        var faults = shard.checkInvariants()
        while shard.continueSnapshot(atMost: 50) {}
        encoder.finish()
        faults += shard.checkInvariants()
        var chunks: [SnapshotChunk] = []
        while let chunk = encoder.takeChunk() { chunks.append(chunk) }
        #expect(faults.isEmpty && chunks.map(\.continues) == [false, true, true, true, true, false])
        #expect(chunks.allSatisfy { $0.content.bytes.count % 4096 == 0 })
        let loaded = try load(
            snapshot([chunks], options: options, facts: []), cores: 1 + steps % 2, pieceMax: 70_001)
        #expect(loaded.images == before && loaded.checksum == loaded.computed)
    }

    /// The key, value and deadline of each element of `key`, sorted unless it is a list.
    private func elements(_ shard: inout Shard) -> [String] {
        let key = Self.key
        guard let id = shard.locate(key.span.raw, shard.hash(key.span.raw), in: Self.database) else {
            return []
        }
        let image = shard.view(of: id).image()
        var found: [String] = []
        image.forEach {
            found.append("\($0.key.copied()) \($0.value.copied()) \(image.kind == .sortedSet ? $0.score : 0)")
        }
        found += image.deadlines.map { "\($0.field) \($0.time.rawValue)" }
        return image.kind == .list ? found : found.sorted()
    }

    @Test(arguments: [ValueKind.list, .set, .sortedSet, .hash], [13, 5000, Int.max])
    func aCollectionIsLoadedInPiecesHoweverTheFileIsCut(_ kind: ValueKind, pieceMax: Int) throws {
        var source = makeShard()
        var target = makeShard()
        var image = CollectionImage(kind: kind)
        for number in 0..<1500 {
            let member = Array("member:\(number):0123456789".utf8)
            switch kind {
            case .sortedSet: image.append(member.span.raw, score: Double(number % 7))
            case .hash:
                image.append(member.span.raw, value: member.span.raw)
                let deadline = UnixMillis(rawValue: start.rawValue + 1000 + Int64(number))
                if number % 2 == 0 { image.setDeadline(of: member.span.raw, to: deadline) }
            default: image.append(member.span.raw)
            }
        }
        let key = Self.key
        _ = source.store(
            image, key.span.raw, source.hash(key.span.raw), in: Self.database, expiry: .clear, at: start)
        let file = snapshot([contents(&source)], options: SnapshotOptions(), facts: [])
        var loader = RDBLoader(fileSize: 1 << 50, coreCount: 1, databaseCount: 4)
        var store = RDBEntryStore(fileSize: 1 << 50, coreCount: 1)
        var (isDone, stepMax) = (false, 0)
        while !isDone {
            let before = loader.offset
            switch try loader.step(.max, with: &store, into: &target, at: start) {
            case .busy: break
            case .done: isDone = true
            case .needsBytes:
                let first = loader.wanted.lowerBound
                try #require(first < file.count, "it waits for bytes behind the end")
                loader.take(Array(file[first..<first + min(pieceMax, file.count - first)]).span.raw)
            }
            stepMax = max(stepMax, loader.offset - before)
        }
        let (wanted, found, faults) = (elements(&source), elements(&target), target.checkInvariants())
        #expect(found == wanted && found.count >= 1500 && faults.isEmpty)
        #expect(stepMax < 3 * RDBSplitter.pieceBytes)
    }

    @Test(arguments: [1, 2, 7, 1000, Int.max]) func aCompressedStringIsUnpackedHoweverItIsCut(pieceMax: Int) {
        var dice = Dice(seed: 8)
        var text = noise(10_000, seed: 4)
        for period in 1...20 {
            let unit = (0..<period).map { _ in UInt8(dice.below(256)) }
            for _ in 0..<dice.below(200) { text += unit }
        }
        var packed = ByteBuffer()
        _ = LZF.compress(text.span.raw, into: &packed)
        let input = packed.bytes.copied()
        for length in [text.count, text.count - 1, text.count + 1] {
            var stream = LZFStream(length: length)
            var output = ByteBuffer()
            var (offset, isGood) = (0, true)
            while offset < input.count, isGood {
                let end = offset + min(pieceMax, input.count - offset)
                isGood = stream.unpack(input.span.raw.extracting(offset..<end), into: &output)
                offset = end
            }
            let isWhole = isGood && stream.isComplete
            let found = output.bytes.copied()
            #expect(isWhole == (length == text.count) && (!isWhole || found == text))
        }
    }

    @Test func aHugeValueHasTheOutputToItselfOnceAllCoresAreThere() {
        var order = SnapshotOutputOrder()
        func write(_ core: Int, continues: Bool) -> Bool {
            guard order.begin(core: core, of: 3, continues: continues) else { return false }
            order.end(continues: continues)
            return true
        }
        let early = [write(0, continues: true), write(1, continues: false), write(1, continues: true)]
        order.finish(core: 2)
        let held = [write(0, continues: true), write(1, continues: true), write(1, continues: false)]
        let after = [write(0, continues: false), write(1, continues: true), write(0, continues: false)]
        #expect(
            early == [false, true, false] && held == [true, false, false] && after == [true, true, false])
    }
}
