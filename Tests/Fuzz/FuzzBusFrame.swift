// A libFuzzer target: bytes from the cluster bus. Compiled with the sources of Wire and Cluster by Tests/Fuzz/run.
//
// Every frame that parses must encode to one that parses alike. A machine then receives it, and must be left with a nodes.conf
// that it can start from.

/// What libFuzzer calls with each input.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzBusFrame(_ start: UnsafePointer<UInt8>, _ count: Int) -> CInt {
    let input = unsafe [UInt8](UnsafeBufferPointer(start: start, count: count))
    var used = 0
    var messages: [BusMessage] = []
    while let frame = try? BusMessage.parse(input.span.raw.from(used)) {
        used += frame.length
        guard let message = frame.message else { continue }
        let again = message.encoded()
        let parsed = try? BusMessage.parse(again.span.raw)
        precondition(parsed?.message == message, "a message changes when it is encoded")
        messages.append(message)
    }
    if !messages.isEmpty { receive(messages) }
    return 0
}

private func receive(_ messages: [BusMessage]) {
    let names = "abc".map { String(repeating: $0, count: 40) }
    let text = """
        \(names[0]) :1@2 myself,master - 0 0 1 connected 0-7
        \(names[1]) 10.0.0.2:1@2 master - 0 0 2 connected 8-16383
        \(names[2]) 10.0.0.3:1@2 slave \(names[0]) 0 0 0 connected
        vars currentEpoch 2 lastVoteEpoch 0

        """
    guard let file = try? NodesFile(parsing: text) else { preconditionFailure("the initial file is refused") }
    let machine = ClusterMachine(file, options: ClusterOptions(), random: SystemRandomNumberGenerator())
    machine.start(occupied: .empty, isDurable: false)
    let link = machine.accepted(peerIP: "10.0.0.2", localIP: "10.0.0.1")
    for message in messages {
        machine.receive(message, on: link)
        machine.now += ClusterMachine.tickMillis
        machine.tick()
        _ = machine.takeActions()
    }
    precondition((try? NodesFile(parsing: machine.fileText)) != nil, "a node cannot read its own nodes.conf")
}
