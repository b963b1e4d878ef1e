// A libFuzzer target: what a server says about its cluster, to the proxy, the clients and the tools. Compiled together with the sources
// of Wire by Tests/Fuzz/run.
//
// Their tables have an entry for each slot, so every slot that comes out must exist. An address comes back from its written form.

/// What libFuzzer calls with each input.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzTopology(_ start: UnsafePointer<UInt8>, _ count: Int) -> CInt {
    let input = unsafe [UInt8](UnsafeBufferPointer(start: start, count: count))
    for member in (try? ClusterNodes(parsing: input))?.members ?? [] {
        let slots = member.slots.flatMap { [$0.lowerBound, $0.upperBound] } + member.moves.map(\.slot)
        expect(slots.allSatisfy((0..<Slot.count).contains), "CLUSTER NODES gives a slot that does not exist")
        check(member.address)
    }
    if let reply = try? Reply(input.span.raw) {
        _ = KnownCluster.nodeID(in: reply)
        var hasOwner = [Bool](repeating: false, count: Slot.count)
        for range in ClusterSlots(reply, asked: "host")?.ranges ?? [] {
            expect(!hasOwner[range.slots].contains(true), "CLUSTER SLOTS gives a slot to two nodes")
            for slot in range.slots { hasOwner[slot] = true }
            check(range.primary)
        }
    }
    NodeAddress(redirection: String(decoding: input, as: UTF8.self), by: "host").map(check)
    return 0
}

private func check(_ address: NodeAddress) {
    guard NodeAddress.isHost(address.host) else { return }
    expect(NodeAddress(reported: address.description[...]) == address, "an address has changed")
}

/// Ends the run with a sentence, which `precondition` keeps to itself in optimised code.
private func expect(_ holds: Bool, _ sentence: String) {
    if !holds { fatalError(sentence) }
}
