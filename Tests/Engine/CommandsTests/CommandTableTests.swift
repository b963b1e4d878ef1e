import Commands
import Testing
import Wire

@Suite struct CommandTableTests {
    @Test func everyCommandIsFoundByItsNameInAnyCase() {
        for spec in CommandTable.specs {
            for name in [
                spec.name, spec.name.uppercased(), spec.name.prefix(1).uppercased() + spec.name.dropFirst(),
            ] {
                #expect(CommandTable.find(name.utf8.span.raw) == spec.id, "\(name)")
            }
            #expect(CommandTable.find((spec.name + "q").utf8.span.raw) == nil)
            #expect(CommandTable.find((spec.name + "\0").utf8.span.raw) == nil)
        }
        for name in ["", "g", "ge", "gets2", "\0", "GET ", "g\u{e9}t", String(repeating: "a", count: 100)] {
            #expect(CommandTable.find(name.utf8.span.raw) == nil, "\(name)")
        }
    }

    /// A name that differs in one letter, wherever that is.
    @Test func everyLetterOfANameCounts() {
        for spec in CommandTable.specs {
            for index in spec.name.utf8.indices {
                var other = Array(spec.name.utf8)
                other[spec.name.utf8.distance(from: spec.name.startIndex, to: index)] = UInt8(ascii: "#")
                #expect(CommandTable.find(other.span.raw) == nil, "\(spec.name), \(other)")
            }
        }
    }

    @Test func everySubcommandIsFoundByItsName() {
        for spec in CommandTable.subcommandSpecs {
            let parts = spec.name.split(separator: "|")
            #expect(parts.count == 2)
            let word = String(parts[1]).uppercased()
            #expect(CommandTable.findSubcommand(of: spec.id, word.utf8.span.raw) == spec.subcommand)
            #expect(parts[0] == CommandTable.spec(of: spec.id).name)
            #expect(spec.id.isContainer)
        }
        #expect(CommandTable.findSubcommand(of: .get, "help".utf8.span.raw) == nil)
    }

    @Test func everyCommandIsDescribed() {
        for spec in CommandTable.specs + CommandTable.subcommandSpecs {
            #expect(spec.summary.hasSuffix("."), "\(spec.name) has a summary")
            #expect(spec.summary.count <= 100, "\(spec.name)'s summary is one short sentence")
            #expect(spec.since.split(separator: ".").count == 3, "\(spec.name) says since when")
            #expect(spec.arity != 0, "\(spec.name) has an arity")
            let isBoth = spec.flags.isSuperset(of: [.write, .readonly])
            #expect(!isBoth, "\(spec.name) either writes or only reads")
        }
    }

    /// `grownKeyIndices` looks at one key spec only. `COMMAND GETKEYSANDFLAGS` goes through all of them.
    @Test(arguments: [
        ["2", "2", "2", "2", "2", "2"], ["k", "1", "1", "1", "m", "STOREDIST", "d"], ["k", "GET", "u8", "0"],
    ])
    func grownKeysAreThoseThatAreInsertedOrUpdated(words: [String]) {
        for spec in CommandTable.specs where !spec.id.isContainer {
            var (bytes, ranges) = ([UInt8](), [ArgumentRange]())
            for word in [spec.name] + words {
                ranges.append(ArgumentRange(offset: UInt32(bytes.count), length: UInt32(word.utf8.count)))
                bytes += word.utf8
            }
            let arguments = Arguments(bytes: bytes.span.raw, ranges: ranges.span)
            let grown = spec.keys(in: arguments).filter {
                !spec.flags.isDisjoint(with: .addingData) && !$0.flags.isDisjoint(with: [.insert, .update])
            }
            let found = Array(spec.id.grownKeyIndices(in: arguments))
            #expect(found == grown.map(\.index), "\(spec.name)")
        }
    }

    /// Otherwise its owner would evict nothing for it, and a pipeline could take many times a memory limit.
    @Test func aWriteThatCopiesFromAnotherKeyMayOutgrowItsRequest() {
        let copying = CommandTable.specs.filter { spec in
            spec.flags.contains(.denyOOM) && spec.keySpecs.contains { $0.flags.contains(.readOnly) }
        }
        #expect(copying.contains { $0.id == .copy })
        #expect(copying.filter { !$0.id.mayOutgrowRequest }.map(\.name) == [])
    }

    @Test func keySpecsAgreeWithArityAndRoute() {
        // Shard channels and CLUSTERSCAN's cursor are routed like keys, but are none.
        for spec in CommandTable.specs + CommandTable.subcommandSpecs
        where spec.group != .pubsub && spec.id != .clusterscan {
            for keys in spec.keySpecs where spec.id != .migrate || keys.first > 0 {
                #expect(
                    keys.first >= 1 && (keys.first < abs(spec.arity) || keys != spec.keySpecs[0]),
                    "\(spec.name)'s first key always exists")
                #expect(keys.step >= 1 && keys.last >= -2)
                #expect(!keys.flags.isDisjoint(with: [.readOnly, .readWrite, .overwrite, .remove]))
            }
            let keyArguments = spec.arguments.contains {
                $0.kind == .key || $0.parts.contains { $0.kind == .key }
            }
            #expect(keyArguments == !spec.keySpecs.isEmpty, "\(spec.name) documents the keys it has")
            switch spec.route {
            case .eachKey, .multiKey: #expect(!spec.keySpecs.isEmpty, "\(spec.name)")
            case .everyShard: #expect(spec.keySpecs.isEmpty, "\(spec.name)")
            case .firstKey:
                let holdsKeys = !spec.keySpecs.isEmpty || spec.subcommands.contains { !$0.keySpecs.isEmpty }
                #expect(holdsKeys, "\(spec.name)")
            // WATCH only notes what its keys are; MIGRATE and scripts lock theirs themselves.
            case .connection:
                #expect(
                    spec.keySpecs.isEmpty || spec.id == .watch || spec.flags.contains(.movableKeys),
                    "\(spec.name)")
            }
        }
    }

    @Test func keysOfACallAreNamedByTheProfile() {
        func keys(_ id: CommandID, _ count: Int) -> [Int] {
            Array(CommandTable.profile(of: id).keyIndices(argumentCount: count))
        }
        #expect(keys(.get, 2) == [1])
        #expect(keys(.mget, 4) == [1, 2, 3])
        #expect(keys(.mset, 5) == [1, 3])
        #expect(keys(.bitop, 5) == [2, 3, 4])
        #expect(keys(.rename, 3) == [1, 2])
        #expect(keys(.copy, 6) == [1, 2])
        #expect(keys(.object, 3) == [2])
        #expect(keys(.object, 2) == [])
        #expect(keys(.ping, 2) == [])
        #expect(CommandTable.profile(of: .mset).pairsUp(argumentCount: 5))
        #expect(!CommandTable.profile(of: .mset).pairsUp(argumentCount: 4))
    }

    /// A command without an executor would trap here.
    @Test func everyDataCommandAnswersExactlyOneReply() throws {
        for spec in CommandTable.specs where spec.route != .connection {
            var shard = try TestShard()
            let words = [spec.name] + Array(repeating: "1", count: abs(spec.arity) - 1)
            let reply = shard.reply(words.map { Array($0.utf8) })
            #expect(replyCount(reply) == 1, "\(spec.name): \(readable(reply))")
        }
    }

    @Test func refusalsOfResolution() throws {
        var shard = try TestShard()
        #expect(
            shard.run("FOO a b") == "-ERR unknown command 'FOO', with args beginning with: 'a' 'b'")
        #expect(shard.run("f\"oo\" ") == "-ERR unknown command 'foo', with args beginning with:")
        #expect(
            shard.run(#""f\r\no" "a\x00b""#) == "-ERR unknown command 'f  o', with args beginning with: 'a'")
        #expect(shard.run("get") == "-ERR wrong number of arguments for 'get' command")
        #expect(
            shard.run("object encoding") == "-ERR wrong number of arguments for 'object|encoding' command")
        #expect(shard.run("object foo k") == "-ERR unknown subcommand 'foo'. Try OBJECT HELP.")
        #expect(shard.run("object") == "-ERR wrong number of arguments for 'object' command")
        let long = String(repeating: "x", count: 200)
        #expect(
            shard.run("\(long) \(long) b")
                == "-ERR unknown command '\(long.prefix(128))', with args beginning with: '\(long.prefix(128))'"
        )
    }
}

/// How many whole replies some bytes are; nil if the last one is broken.
func replyCount(_ bytes: [UInt8]) -> Int? {
    var position = 0
    var count = 0
    while position < bytes.count {
        var awaited = 1
        while awaited > 0 {
            guard case .element(let element) = ReplyElement.read(bytes.span.raw, at: position) else {
                return nil
            }
            awaited += element.parts - 1
            position = element.end
        }
        count += 1
    }
    return count
}
