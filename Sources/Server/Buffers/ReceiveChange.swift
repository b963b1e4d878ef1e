import Reactor

/// A change of a connection's receiving that the ring has to make.
package struct ReceiveChange {
    package let socket: SocketID
    package let isPause: Bool

    package init(socket: SocketID, isPause: Bool) { (self.socket, self.isPause) = (socket, isPause) }
}
