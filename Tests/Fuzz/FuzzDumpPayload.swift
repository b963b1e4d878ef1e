// A libFuzzer target: what a client gives to RESTORE. Compiled together with the sources of Wire and of the format by
// Tests/Fuzz/run.
//
// The input is tried as it is, and under a footer that is right, since chance does not find checksums. What must hold
// beside "never trap, never touch memory out of bounds": a value that comes out, dumped again, comes out again.

import Keyspace
import Wire

/// What libFuzzer calls with each input.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzDumpPayload(_ start: UnsafePointer<UInt8>, _ count: Int) -> CInt {
    let input = unsafe [UInt8](UnsafeBufferPointer(start: start, count: count))
    tryPayload(input.span.raw)
    // Only the newer version has hash templates.
    for version: UInt64 in [10, 15] {
        var signed = ByteBuffer(input.span.raw)
        signed.append(word: version, length: 2)
        signed.append(word: CRC64.of(signed.bytes), length: 8)
        tryPayload(signed.bytes)
    }
    return 0
}

private func tryPayload(_ payload: RawSpan) {
    guard DumpPayload.isWhole(payload) else { return }
    var value = ByteBuffer()
    guard DumpPayload.unpack(payload, into: &value) else {
        if !value.isEmpty { preconditionFailure("a refused payload left something behind") }
        return tryCollection(payload)
    }
    var again = ByteBuffer()
    let tag = DumpPayload.tag(of: payload)
    DumpPayload.append(string: value.bytes, tag: tag, compressing: true, to: &again)
    precondition(DumpPayload.tag(of: again.bytes) == tag, "a tag does not come back")
    var back = ByteBuffer()
    let isRead = DumpPayload.isWhole(again.bytes) && DumpPayload.unpack(again.bytes, into: &back)
    if !isRead || !back.bytes.isEqual(to: value.bytes) { preconditionFailure("a string does not come back") }
}

private func tryCollection(_ payload: RawSpan) {
    guard let image = DumpPayload.collection(in: payload) else { return }
    var configuration = ShardConfiguration(hashSeed: (1, 2), startMicros: 0)
    (configuration.arenaBytes, configuration.databaseCount, configuration.hugePages) = (64 << 20, 1, false)
    guard var shard = Shard(configuration) else { preconditionFailure("no address space for a shard") }
    let (hash, database) = (shard.hash(RawSpan()), DatabaseIndex(rawValue: 0))
    let outcome = shard.store(
        image, RawSpan(), hash, in: database, expiry: .clear, at: UnixMillis(rawValue: 0))
    precondition(shard.checkInvariants().isEmpty, "a payload has damaged the shard")
    guard outcome == .stored, let id = shard.locate(RawSpan(), hash, in: database) else { return }
    var again = ByteBuffer()
    DumpPayload.append(shard.view(of: id), in: .redis, compressing: true, to: &again)
    precondition(
        DumpPayload.collection(in: again.bytes)?.count == image.count, "a collection does not come back")
}
