import CMicroHTTP
import Configuration
import Glibc
import Reactor
import Service

/// A read-only HTTP server: libmicrohttpd, driven by one unpinned thread. Started and stopped by the main thread.
package final class HTTPServer {
    package struct Failure: Error, CustomStringConvertible { package let description: String }

    /// Per listener. Further connections wait in its queue until one ends; those over the limit for one peer are closed.
    private static let connectionsMax = Settings.metricsConnectionsMax
    private static let connectionsPerPeerMax: UInt32 = 32
    private static let idleSeconds: UInt32 = 10

    private var thread: PinnedThread?
    /// The write end of a pipe. Closing it ends the thread.
    private let stopper: Int32

    /// Takes over the listening sockets.
    /// - Parameter makeHandler: Runs on the server's thread, as does the handler.
    init(listeners: [Int32], makeHandler: @escaping @Sendable () -> (HTTPRequest) -> HTTPResponse)
        throws(Failure)
    {
        let daemons = Daemons()
        for listener in listeners {
            // Safe: `daemons` stops each daemon before it is freed, and no callback runs after that.
            let daemon = unsafe coronet_http_start(
                listener, makeCallback(), Unmanaged.passUnretained(daemons).toOpaque(), Self.connectionsMax,
                Self.connectionsPerPeerMax, Self.idleSeconds)
            guard let daemon = unsafe daemon else {
                throw Failure(description: "cannot start the HTTP server: \(errorName(errno))")
            }
            unsafe daemons.all.append(daemon)
        }
        var ends: [Int32] = [-1, -1]
        // Safe: pipe fills the two integers.
        guard unsafe pipe(&ends) == 0 else {
            throw Failure(description: "cannot start the HTTP server: \(errorName(errno))")
        }
        stopper = ends[1]
        do throws(PinnedThread.Failure) {
            thread = try PinnedThread(name: "metrics") { [stop = ends[0]] in
                daemons.handler = makeHandler()
                daemons.serve(until: stop)
                daemons.handler = nil
                close(stop)
            }
        } catch {
            for end in ends { close(end) }
            throw Failure(description: error.description)
        }
    }

    /// Closes the port and its connections.
    package func stop() {
        guard let thread = thread.take() else { return }
        close(stopper)
        thread.join()
    }
}

/// One libmicrohttpd daemon per listener. Set up by the main thread, and then used only by the server's.
@safe private final class Daemons: @unchecked Sendable {
    var all: [OpaquePointer] = unsafe []
    var handler: ((HTTPRequest) -> HTTPResponse)?

    deinit { stop() }

    // Safe: the daemons live until `stop`, and poll is given the array with its true size.
    func serve(until stopper: Int32) {
        let descriptors = unsafe [stopper] + all.map { unsafe coronet_http_poll_descriptor($0) }
        var polled = descriptors.map { pollfd(fd: $0, events: Int16(POLLIN), revents: 0) }
        while polled[0].revents == 0 {
            let waits = unsafe all.map { unsafe coronet_http_run($0) }
            // After an error the daemons only run once more than they need to.
            _ = unsafe poll(&polled, nfds_t(polled.count), waits.filter { $0 >= 0 }.min() ?? -1)
        }
        stop()
    }

    private func stop() {
        while let daemon = unsafe all.popLast() { unsafe MHD_stop_daemon(daemon) }
    }
}

// Safe: libmicrohttpd keeps the connection and its strings valid during a callback, and copies what it is given.
private func makeCallback() -> MHD_AccessHandlerCallback {
    { context, connection, path, method, _, _, bodyBytes, state in
        guard let context = unsafe context, let path = unsafe path, let method = unsafe method,
            let handler = unsafe Unmanaged<Daemons>.fromOpaque(context).takeUnretainedValue().handler
        else { return coronet_http_no() }
        guard ["GET", "HEAD"].contains(unsafe String(cString: method)) else {
            let refusal = HTTPResponse(
                status: 405, headers: ["Allow": "GET, HEAD"], body: "this port is read-only\n")
            return unsafe send(refusal, on: connection)
        }
        // The first call announces the headers. A response to it would close the connection.
        guard unsafe state?.pointee != nil else {
            unsafe state?.pointee = context
            return coronet_http_yes()
        }
        guard unsafe bodyBytes?.pointee == 0 else { return coronet_http_no() }
        return unsafe send(handler(request(String(cString: path), on: connection)), on: connection)
    }
}

private func request(_ path: String, on connection: OpaquePointer?) -> HTTPRequest {
    func header(_ name: String) -> String? {
        unsafe coronet_http_header(connection, name).map { unsafe String(cString: $0) }
    }
    func take(_ text: UnsafeMutablePointer<CChar>?) -> [UInt8] {
        guard let text = unsafe text else { return [] }
        defer { unsafe MHD_free(text) }
        return unsafe Array(UnsafeRawBufferPointer(start: text, count: strlen(text)))
    }
    var request = HTTPRequest(path: path, host: header("Host"), origin: header("Origin"))
    request.isForwarded = ["Forwarded", "X-Forwarded-For", "X-Real-IP", "Via"].contains { header($0) != nil }
    request.descriptor = unsafe coronet_http_socket(connection)
    var password: UnsafeMutablePointer<CChar>?
    if let user = unsafe MHD_basic_auth_get_username_password(connection, &password) {
        request.login = unsafe HTTPRequest.Login(user: take(user), password: take(password))
    }
    return request
}

private func send(_ response: HTTPResponse, on connection: OpaquePointer?) -> MHD_Result {
    guard let made = unsafe coronet_http_response(response.body, response.body.utf8.count) else {
        return coronet_http_no()
    }
    defer { unsafe MHD_destroy_response(made) }
    let common = [
        "Content-Type": response.contentType, "Cache-Control": "no-store",
        "X-Content-Type-Options": "nosniff",
    ]
    for (name, value) in response.headers.merging(common, uniquingKeysWith: { own, _ in own }) {
        guard unsafe MHD_add_response_header(made, name, value) == coronet_http_yes() else {
            return coronet_http_no()
        }
    }
    return unsafe MHD_queue_response(connection, response.status, made)
}
