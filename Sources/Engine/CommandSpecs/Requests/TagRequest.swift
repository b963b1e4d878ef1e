import CacheTables
import Wire

extension CommandID {
    @inlinable @inline(__always) package var invalidatesTags: Bool {
        self == .tagInvalidate || self == .tagInvalidatePrefix || self == .tagApply
    }
}

/// The arguments of a command that invalidates tags.
///
///     TAG.INVALIDATE tag ... [SOFT]
///     TAG.INVALIDATEPREFIX prefix ... [SOFT]
///     TAG.APPLY HARD|SOFT TAGS|PREFIXES slots name ...
///     COMMAND INFO TAG.APPLY ...
///
/// The last is the journal's record of all three. Redis stops loading an AOF at a command that it does not know, and takes this one
/// for a question. No client can put it into the journal, since it is no write.
package struct TagRequest {
    /// The arguments that are tags or prefixes.
    package let names: Range<Int>
    package let isByPrefix: Bool
    package let isSoft: Bool
    /// The argument with the hash slots that a cluster node must own; nil if there are none.
    package private(set) var slotsIndex: Int?

    /// Nil for any other command, and for one that is malformed.
    package init?(_ command: CommandID, _ arguments: borrowing Arguments) {
        guard command.invalidatesTags, let request = try? Self(parsing: command, arguments) else {
            return nil
        }
        self = request
    }

    package init(parsing command: CommandID, _ arguments: borrowing Arguments) throws(CommandError) {
        let count = arguments.count
        if command == .tagApply {
            let start = Self.isRecord(arguments) ? 2 : 0
            guard count > start + 4 else { throw .syntax }
            (isSoft, isByPrefix) = (
                arguments[start + 1].spells("soft"), arguments[start + 2].spells("prefixes")
            )
            guard isSoft || arguments[start + 1].spells("hard"),
                isByPrefix || arguments[start + 2].spells("tags")
            else { throw .syntax }
            names = start + 4..<count
            if arguments[start + 3].byteCount > 0 { slotsIndex = start + 3 }
        } else {
            guard count > 1 else { throw .syntax }
            (isSoft, isByPrefix) = (
                count > 2 && arguments[count - 1].spells("soft"), command != .tagInvalidate
            )
            names = 1..<(isSoft ? count - 1 : count)
        }
        guard !isByPrefix || names.count <= TagInvalidation.prefixesMax else {
            throw .message("ERR at most 256 prefixes can be invalidated at a time")
        }
    }

    package func invalidation(_ arguments: borrowing Arguments) -> TagInvalidation {
        var all: [[UInt8]] = []
        all.reserveCapacity(names.count)
        for index in names { all.append(arguments[index].copied()) }
        return TagInvalidation(names: all, isByPrefix: isByPrefix, isSoft: isSoft)
    }

    /// Whether a command of a journal is the record of an invalidation. It is executed as `tagApply`.
    package static func isRecord(_ arguments: borrowing Arguments) -> Bool {
        arguments.count > 6 && arguments[0].spells("command") && arguments[1].spells("info")
            && arguments[2].spells("tag.apply")
    }

    /// What such a record says; nil for any other command.
    package static func recorded(in arguments: borrowing Arguments) -> TagInvalidation? {
        isRecord(arguments) ? TagRequest(.tagApply, arguments)?.invalidation(arguments) : nil
    }
}
