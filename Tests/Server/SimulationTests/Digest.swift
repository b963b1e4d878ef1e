import Journal
import Reactor
import Synchronization
import Wire

@testable import Node

/// A hash of a run's replies, journal bytes and messages between cores, in their order and with their times.
final class Digest: Sendable {
    private let hasher = Mutex(Hasher())

    var text: String { String(UInt(bitPattern: hasher.withLock { $0.finalize() }), radix: 16) }

    func note(_ event: String, _ bytes: [UInt8] = []) {
        hasher.withLock { hasher in
            hasher.combine(SystemClock.monotonic.nanoseconds)
            hasher.combine(event)
            hasher.combine(bytes)
        }
    }

    func follow(_ machine: Machine) {
        machine.node.journal.witness.withLock { $0 = { self.note("journal", $0) } }
        for (index, cpu) in machine.cpus.enumerated() {
            cpu.core.state.base.office.witness = { self.note($0, to: index) }
        }
    }

    private func note(_ message: Message, to core: Int) {
        switch message {
        case .requests(let batch), .replies(let batch):
            note("batch of \(batch.origin.index) to \(core)", batch.body.replies.buffer.bytes.copied())
            for index in batch.body.requests.indices {
                note(
                    "\(batch.body.requests[index].command.rawValue) \(batch.body.requests[index].hash.rawValue)"
                )
            }
        case .step(let message, let step):
            note("\(Self.name(of: message)) of \(step.origin.index) to \(core)")
        case .appended: note("appended to \(core)")
        case .control: note("control to \(core)")
        }
    }

    /// Without the names of types, which a change of structure may alter.
    private static func name(of message: StepMessage) -> String {
        switch message {
        case .run(let phase): "run \(phase)"
        case .answer(let outcome): "answer \(outcome)"
        default: "\(message)"
        }
    }
}
