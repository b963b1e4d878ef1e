import Synchronization
import Testing

@testable import Hooks

@Suite("The disk thread")
struct DiskThreadTests {
    private final class Notes: Sendable {
        let numbers = Mutex<[Int]>([])
        let done = Semaphore()

        func add(_ number: Int) { numbers.withLock { $0.append(number) } }
    }

    @Test("does work in the order in which it came, and nobody waits for it")
    func order() throws {
        let (thread, notes, gate) = (DiskThread(), Notes(), Semaphore())
        try thread.begin()
        thread.perform { gate.wait() }
        for number in 0..<10 { thread.perform { notes.add(number) } }
        thread.perform { notes.done.signal() }
        #expect(notes.numbers.withLock { $0 }.isEmpty)
        gate.signal()
        notes.done.wait()
        #expect(notes.numbers.withLock { $0 } == Array(0..<10))
    }

    @Test("that has not begun leaves it to whoever hands it over")
    func atOnce() {
        let (thread, notes) = (DiskThread(), Notes())
        thread.perform { notes.add(1) }
        #expect(notes.numbers.withLock { $0 } == [1])
    }
}
