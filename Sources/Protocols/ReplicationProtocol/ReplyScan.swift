import Wire

/// Looks through replies that this node has written itself.
package enum ReplyScan {
    /// The first error, also inside the reply to EXEC.
    package static func firstError(in replies: RawSpan) -> String? {
        guard replies.contains(UInt8(ascii: "-")) else { return nil }
        var position = 0
        while position < replies.byteCount,
            case .element(let element) = ReplyElement.read(replies, at: position)
        {
            if replies.byte(at: position) == UInt8(ascii: "-") {
                return replies.extracting(element.payload).text
            }
            position = element.end
        }
        return nil
    }

    /// Replaces each reply from `start` on by an error. Errors and pushes stay as they are.
    /// - Parameter chosen: by reply, pushes aside: whether it is replaced. Those behind the last one are.
    package static func fail(
        from start: Int, in writer: inout ReplyWriter, only chosen: [Bool]? = nil, with error: String
    ) {
        var chosen = (chosen ?? [])[...]
        let replies = writer.buffer.bytes.from(start).copied()
        writer.buffer.truncate(to: start)
        // A script chooses the length of its status or error.
        let anyLine = ReplyParser.Limits(maxLineLength: replies.count)
        var (first, position, missing) = (0, 0, 1)
        while position < replies.count,
            case .element(let element) = ReplyElement.read(replies.span.raw, at: position, limits: anyLine)
        {
            position = element.end
            missing += element.parts - 1
            guard missing == 0 else { continue }
            if replies[first] == UInt8(ascii: ">") || chosen.popFirst() == false
                || "-!".utf8.contains(replies[first])
            {
                writer.buffer.append(replies[first..<position])
            } else {
                writer.error(error)
            }
            (first, missing) = (position, 1)
        }
    }
}
