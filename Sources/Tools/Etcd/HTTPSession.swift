import CCurl

/// POST requests through one libcurl handle, which keeps its connections open.
@safe final class HTTPSession {
    /// etcd limits a value to 1.5 MiB by default.
    private static let responseBytesMax = 16 << 20

    // Safe: the handle lives as long as this object, and libcurl copies every string that it is given.
    private let handle: UnsafeMutableRawPointer?
    private var response: [UInt8] = []
    private var linesLeft = 0

    init(_ options: EtcdOptions) throws {
        unsafe handle = curl_easy_init()
        try set(CURLOPT_NOSIGNAL, number: 1)
        try set(CURLOPT_CONNECTTIMEOUT, number: 3)
        try set(CURLOPT_NOPROXY, "*")
        if let path = options.caFile { try set(CURLOPT_CAINFO, path) }
        if let path = options.certificateFile { try set(CURLOPT_SSLCERT, path) }
        if let path = options.keyFile { try set(CURLOPT_SSLKEY, path) }
    }

    deinit { unsafe curl_easy_cleanup(handle) }

    /// Returns the response body, whatever the HTTP status.
    /// - Parameter lines: For an endless response: return after this many lines, or at the time limit.
    func post(_ url: String, body: String, token: String?, seconds: Int, lines: Int? = nil) throws -> [UInt8]
    {
        try set(CURLOPT_URL, url)
        try set(CURLOPT_COPYPOSTFIELDS, body)
        try set(CURLOPT_TIMEOUT, number: seconds)
        (response, linesLeft) = ([], lines ?? .max)
        // Safe: the callback runs only during this call, and gets `count` readable bytes.
        let context = unsafe Unmanaged.passUnretained(self).toOpaque()
        // libcurl leaves out a header without a value.
        let result = unsafe coronet_curl_perform(handle, "Authorization:" + (token ?? ""), context) {
            bytes, _, count, context in
            guard let context = unsafe context else { return 0 }
            let session = unsafe Unmanaged<HTTPSession>.fromOpaque(context).takeUnretainedValue()
            let piece = unsafe Array(UnsafeRawBufferPointer(start: bytes, count: count))
            return session.receive(piece) ? count : 0
        }
        guard response.count <= Self.responseBytesMax else {
            throw EtcdError("the response is larger than 16 MiB")
        }
        let wasQuiet = lines != nil && result == CURLE_OPERATION_TIMEDOUT && !response.isEmpty
        if linesLeft > 0 && !wasQuiet { try check(result) }
        return response
    }

    /// Returns whether more is wanted.
    private func receive(_ piece: [UInt8]) -> Bool {
        response += piece
        linesLeft -= piece.count { $0 == UInt8(ascii: "\n") }
        return linesLeft > 0 && response.count <= Self.responseBytesMax
    }

    private func set(_ option: CURLoption, _ text: String) throws {
        try check(unsafe coronet_curl_set_text(handle, option, text))
    }

    private func set(_ option: CURLoption, number: Int) throws {
        try check(unsafe coronet_curl_set_number(handle, option, number))
    }

    private func check(_ result: CURLcode) throws {
        if result != CURLE_OK { throw EtcdError(unsafe String(cString: curl_easy_strerror(result))) }
    }
}
