/// Why a request is not executed.
package enum RequestError: Error {
    case unknown, format, deleteFormat, exptime, delta, chunk, lineTooLong, tooLarge, loginFormat
    case invalidFlag, duplicateFlag, token, opaque, mode, keyEncoding, unauthenticated

    /// The reply, without its line end.
    package var text: StaticString {
        switch self {
        case .unknown: "ERROR"
        case .format: "CLIENT_ERROR bad command line format"
        case .deleteFormat: "CLIENT_ERROR bad command line format.  Usage: delete <key> [noreply]"
        case .exptime: "CLIENT_ERROR invalid exptime argument"
        case .delta: "CLIENT_ERROR invalid numeric delta argument"
        case .chunk: "CLIENT_ERROR bad data chunk"
        case .lineTooLong: "CLIENT_ERROR line too long"
        case .tooLarge: "SERVER_ERROR object too large for cache"
        case .loginFormat: "CLIENT_ERROR unauthenticated: first set any key to 'USER PASSWORD'"
        case .unauthenticated: "CLIENT_ERROR unauthenticated"
        case .invalidFlag: "CLIENT_ERROR invalid flag"
        case .duplicateFlag: "CLIENT_ERROR duplicate flag"
        case .token: "CLIENT_ERROR bad token in command line format"
        case .opaque: "CLIENT_ERROR opaque token too long"
        case .mode: "CLIENT_ERROR invalid mode for M token"
        case .keyEncoding: "CLIENT_ERROR error decoding key"
        }
    }
}
