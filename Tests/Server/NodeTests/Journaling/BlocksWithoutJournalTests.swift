import SimulatedIO
import Testing

@testable import Node

/// Without a journal, only the order of a pipeline's invalidations needs blocks.
@Suite struct BlocksWithoutJournalTests {
    @Test func aLoneWriteAcrossCoresMakesNoReaderWaitForASlowCore() throws {
        let harness = try NodeHarness(seed: 1, cores: 2, cutsStreams: false) { $0.hasStrictOrder = true }
        let (tracker, writer, reader) = (
            harness.connect(core: 0), harness.connect(core: 0), harness.connect(core: 0)
        )
        tracker.send(commands: "CLIENT TRACKING ON")
        harness.settle()
        #expect(tracker.read() == Array("+OK\r\n".utf8))

        let (near, far) = (harness.tag(of: 0), harness.tag(of: 1))
        writer.send(commands: "MSET \(near) 1 \(far) 2")
        while harness.step(except: 1) {}
        reader.send(commands: "GET \(near)")
        while harness.step(except: 1) {}
        #expect(reader.read() == Array("$1\r\n1\r\n".utf8))
        harness.settle()
        #expect(writer.read() == Array("+OK\r\n".utf8))
    }
}
