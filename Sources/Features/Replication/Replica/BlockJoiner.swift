import Bounds
import Commands
import Wire

/// Joins the MULTI/EXEC blocks of a replication stream, with the commands between them, into larger transactions. A pure type.
///
/// A transaction costs a replica round trips between its cores, whatever its size. Readers of a joined one see fewer of the
/// primary's states, and none that it did not have.
///
///     MULTI a b EXEC  c  MULTI d EXEC   becomes   MULTI a b c d EXEC
package struct BlockJoiner {
    /// Readers wait for a transaction, so none is made larger than this.
    package static var commandsMax: Int { Bound.varied(256, atLeast: 1) }
    package static var bytesMax: Int { Bound.varied(256 << 10, atLeast: 32) }

    /// Some commands in a row.
    private struct Stretch {
        var commands = 0
        var bytes = 0
        /// Each uses only its keys, and runs in a transaction as it does outside.
        var isJoinable = true

        var fits: Bool { isJoinable && commands <= commandsMax && bytes <= bytesMax }
    }

    /// The places of the EXECs and MULTIs to leave out, in order.
    private var omitted: [Range<Int>] = []
    /// The end of the transaction that the next block may join, and all that has come since its start.
    private var lastExec: Range<Int>?
    private var joined = Stretch()
    /// The start of the open block, and its commands.
    private var multi: Range<Int>?
    private var block = Stretch()

    package init() {}

    /// Takes the next command. The first may be in the middle of a block, which is then left as it is.
    /// - Parameter place: where it is, in any unit.
    package mutating func note(_ command: Arguments, at place: Range<Int>) {
        if command.count == 1, command[0].spells("multi") {
            (multi, block) = (place, Stretch())
        } else if command.count == 1, command[0].spells("exec") {
            guard let start = multi.take() else { return }
            if let lastExec, joined.fits { omitted += [lastExec, start] } else { joined = block }
            lastExec = place
        } else if multi != nil || lastExec != nil && joined.fits {
            let (isJoinable, bytes) = (Self.isJoinable(command), command.byteCount)
            Self.add(bytes, isJoinable, to: &joined)
            Self.add(bytes, isJoinable, to: &block)
        }
    }

    /// What is left of the places of all commands, which are in order.
    package func remaining(of places: [Range<Int>]) -> [Range<Int>] {
        guard !omitted.isEmpty else { return places }
        var (left, next) = ([Range<Int>](), 0)
        for range in places {
            var start = range.lowerBound
            while next < omitted.count, omitted[next].upperBound <= range.upperBound {
                if start < omitted[next].lowerBound { left.append(start..<omitted[next].lowerBound) }
                start = omitted[next].upperBound
                next += 1
            }
            if start < range.upperBound { left.append(start..<range.upperBound) }
        }
        return left
    }

    private static func add(_ bytes: Int, _ isJoinable: Bool, to stretch: inout Stretch) {
        stretch.commands += 1
        stretch.bytes += bytes
        stretch.isJoinable = stretch.isJoinable && isJoinable
    }

    private static func isJoinable(_ arguments: Arguments) -> Bool {
        guard let command = CommandTable.find(arguments[0]) else { return false }
        let profile = CommandTable.profile(of: command)
        return switch profile.route {
        case .firstKey, .eachKey, .multiKey:
            !profile.flags.contains(.noMulti) && command != .restorePiece
                && !command.readsUndeclaredKeys(arguments)
        case .connection: command == .publish || command == .spublish || command == .select
        case .everyShard: false
        }
    }
}
