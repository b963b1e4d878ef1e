import Reactor
import SimulatedIO
import Testing

@testable import Node
@testable import Persistence

/// A node reads its files once, and gets the same data, however many cores it has.
@Suite struct SimulatedLoadingTests {
    private func node(cores: Int) throws -> (NodeHarness, SimulatedDisk) {
        let disk = SimulatedDisk()
        let harness = try NodeHarness(
            seed: UInt64(cores), cores: cores, bufferSize: 4096, cutsStreams: false, arenaBytes: 1 << 28,
            disk: disk)
        return (harness, disk)
    }

    private func string(_ text: String) -> [UInt8] {
        let bytes = Array(text.utf8)
        return [0x80] + (0..<4).reversed().map { UInt8(truncatingIfNeeded: bytes.count >> (8 * $0)) } + bytes
    }

    private func value(_ number: Int) -> String { String(repeating: "x", count: 4000) + "\(number)" }

    /// An RDB file of strings without a checksum.
    private func snapshot(keys: [Int]) -> [UInt8] {
        var bytes = Array("REDIS0010".utf8)
        for key in keys {
            bytes += [0] + string("key:\(key)") + string(value(key))
        }
        return bytes + [0xFF] + Array(repeating: 0, count: 8)
    }

    private func beginLoad(_ bytes: [UInt8], _ harness: NodeHarness, _ disk: SimulatedDisk) throws -> LoadJob
    {
        try disk.write("data/dump.rdb", bytes)
        let job = try #require(try LoadJob.atStart("data/dump.rdb", on: disk, coreCount: harness.cores.count))
        harness.node.persistence.load.withLock { $0 = job }
        harness.start()
        return job
    }

    @Test(arguments: [1, 2, 8, 32])
    func aSnapshotIsReadOnce(cores: Int) throws {
        let (harness, disk) = try node(cores: cores)
        let file = snapshot(keys: Array(0..<900))
        let job = try beginLoad(file, harness, disk)
        #expect(harness.settle())
        // Each core also looks for the replication position in the header.
        #expect(disk.bytesRead == file.count + 512 * cores)
        #expect(job.bytesLoaded == file.count && job.keysLoaded == 900)
        let peer = harness.connect(core: 0)
        #expect(harness.ask(peer, ["DBSIZE"]) == ":900\r\n")
        for key in stride(from: 0, to: 900, by: 29) {
            let reply = harness.ask(peer, ["GETRANGE", "key:\(key)", "4000", "-1"])
            #expect(reply == "$\(String(key).count)\r\n\(key)\r\n")
        }
    }

    @Test func aCoreThatStandsStillStopsTheReading() throws {
        let (harness, disk) = try node(cores: 2)
        let file = snapshot(keys: Array(0..<4000))
        let job = try beginLoad(file, harness, disk)
        while harness.step(except: 1) {}
        #expect(disk.bytesRead > 1 << 20 && disk.bytesRead <= job.queues.bytesMax + 1 << 20 + 512 * 2)
        #expect(harness.settle())
        #expect(disk.bytesRead == file.count + 512 * 2)
        #expect(harness.ask(harness.connect(core: 0), ["DBSIZE"]) == ":4000\r\n")
    }

    /// Every way to route a record: one key, independent keys, data between keys, undeclared keys, whole databases.
    private func records() -> [UInt8] {
        var random = SimulatedRandom(seed: 5)
        var requests: [[String]] = []
        for number in 0..<400 {
            let (a, b, c) = (random.below(20), random.below(20), random.below(20))
            requests += [["SET", "pad:\(number)", value(number)], ["APPEND", "s\(a)", "\(number)"]]
            requests.append(["RPUSH", "l\(b % 4)", "\(c)"])
            guard number % 4 == 0 else { continue }
            switch number / 4 % 10 {
            case 0, 1: requests.append(["MSET", "s\(a)", "1", "s\(b)", "2", "s\(c)", "3", "s\(a)", "4"])
            case 2: requests.append(["DEL", "s\(b)", "s\(c)"])
            case 3: requests.append(["RENAME", "s\(a)", "s\(b)"])
            case 4: requests += [["MULTI"], ["LMOVE", "l\(b % 4)", "l\(c % 4)", "LEFT", "RIGHT"], ["EXEC"]]
            case 5: requests.append(["SELECT", "\(a % 2)"])
            case 6: requests.append(["SWAPDB", "0", "1"])
            case 7: requests.append(["RENAME", "missing", "s\(b)"])
            case 8 where number > 350: requests.append(["SORT", "l\(b % 4)", "GET", "s*", "STORE", "l4"])
            default: requests.append(["INCR", "l\(b % 4)"])
            }
        }
        return requests.flatMap(RequestText.bytes)
    }

    private func replay(_ file: [UInt8], cores: Int) throws -> (data: String, bytesRead: Int) {
        let (harness, disk) = try node(cores: cores)
        let folder = harness.node.aof.folder
        try disk.makeFolder(folder.path)
        try disk.write(folder.path(of: "appendonly.aof.1.incr.aof"), file)
        try disk.write(
            folder.path(of: folder.names.manifest),
            Array("file appendonly.aof.1.incr.aof seq 1 type i\n".utf8))
        harness.startLog()
        let checked = disk.bytesRead
        #expect(harness.settle(turns: 200_000))
        let bytesRead = disk.bytesRead - checked
        let peer = harness.connect(core: 0)
        var data = ""
        for database in ["0", "1"] {
            data += harness.ask(peer, ["SELECT", database], ["DBSIZE"], ["MGET"] + (0..<20).map { "s\($0)" })
            for list in 0..<5 { data += harness.ask(peer, ["LRANGE", "l\(list)", "0", "-1"]) }
        }
        return (data, bytesRead)
    }

    @Test func anAOFIsReplayedInOnePass() throws {
        let file = records()
        let single = try replay(file, cores: 1)
        #expect(single.data.utf8.count > 2000 && !single.data.contains("-LOADING"))
        #expect(single.bytesRead >= file.count && single.bytesRead < file.count + 4096)
        for cores in [2, 8, 32] { #expect(try replay(file, cores: cores) == single, "\(cores) cores") }
    }
}
