import Wire

/// A word that a client chooses for itself and that others read in lists. An empty one is none.
package enum ClientLabel: Equatable {
    case name([UInt8])
    case libraryName([UInt8])
    case libraryVersion([UInt8])

    static let nameRefusal: StaticString =
        "ERR Client names cannot contain spaces, newlines or special characters."

    /// CLIENT SETNAME name, and CLIENT SETINFO LIB-NAME name | LIB-VER version
    package init?(_ arguments: Arguments, reply: inout ReplyWriter) {
        if arguments.count == 3 {
            guard Self.isPlain(arguments[2]) else {
                reply.error(Self.nameRefusal)
                return nil
            }
            self = .name(arguments[2].copied())
            return
        }
        let isName = arguments[2].spells("lib-name")
        guard isName || arguments[2].spells("lib-ver") else {
            reply.error("ERR Unrecognized option '", quoting: arguments[2], "'")
            return nil
        }
        guard Self.isPlain(arguments[3]) else {
            reply.error(
                "ERR ", quoting: arguments[2], " cannot contain spaces, newlines or special characters.")
            return nil
        }
        self = isName ? .libraryName(arguments[3].copied()) : .libraryVersion(arguments[3].copied())
    }

    /// Only printable ASCII without spaces, so that a line of CLIENT LIST stays one line of `key=value` pairs.
    static func isPlain(_ word: RawSpan) -> Bool {
        for index in 0..<word.byteCount where !(0x21...0x7E ~= word.byte(at: index)) { return false }
        return true
    }
}
