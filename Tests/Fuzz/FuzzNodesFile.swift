// A libFuzzer target: nodes.conf. Compiled with the sources of Wire and Cluster by Tests/Fuzz/run.
//
// A file that is accepted must read back the same once written, and a machine must be able to run from it.

/// What libFuzzer calls with each input.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzNodesFile(_ start: UnsafePointer<UInt8>, _ count: Int) -> CInt {
    let input = unsafe String(decoding: UnsafeBufferPointer(start: start, count: count), as: UTF8.self)
    guard let file = try? NodesFile(parsing: input) else { return 0 }
    precondition((try? NodesFile(parsing: file.text))?.text == file.text, "a file changes when it is written")
    let machine = ClusterMachine(file, options: ClusterOptions(), random: SystemRandomNumberGenerator())
    machine.start(occupied: SlotSet(0...1), isDurable: false)
    machine.tick()
    _ = machine.takeActions()
    var reply = ReplyWriter(version: .v2)
    for name in ["nodes", "slots", "shards"] {
        machine.execute(ClusterCommand(name: name, arguments: []), reply: &reply)
    }
    precondition((try? NodesFile(parsing: machine.fileText)) != nil, "a node cannot read its own nodes.conf")
    return 0
}
