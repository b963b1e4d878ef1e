// A libFuzzer target: a command in the replication stream that an import follows. Compiled together with `StreamDeadline.swift` by
// Tests/Fuzz/run.
//
// The first two bytes choose a command, and the rest are its arguments, with spaces between them. The import uses the places of a
// write's keys, values and deadline without a check, so each must be among the arguments.

import Commands
import Wire

private let names = CommandID.allCases.map { CommandTable.spec(of: $0).name }

/// What libFuzzer calls with each input.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzImportStream(_ start: UnsafePointer<UInt8>, _ count: Int) -> CInt {
    let input = unsafe [UInt8](UnsafeBufferPointer(start: start, count: count))
    guard count >= 2 else { return 0 }
    let words = input[2...].split(separator: 32).map(Array.init)
    var writer = ReplyWriter()
    writer.array(1 + words.count)
    writer.bulk("\(names[(Int(input[0]) << 8 | Int(input[1])) % names.count])")
    for word in words { writer.bulk(word.span.raw) }

    var parser = RequestParser()
    var ranges: [ArgumentRange] = []
    let bytes = writer.buffer.bytes
    guard case .request = parser.next(bytes, limits: RequestParser.Limits(), appendingTo: &ranges) else {
        fatalError("the request is not read back")
    }
    check(Arguments(bytes: bytes, ranges: ranges.span))
    return 0
}

private func check(_ arguments: Arguments) {
    guard case .write(let command) = RepeatedCommand(arguments) else { return }
    let places = 1..<arguments.count
    for key in command.keyIndices(in: arguments) {
        expect(places.contains(key), "a key is beyond the arguments")
        expect(command != .mset || places.contains(key + 1), "a value is beyond the arguments")
    }
    for key in command.grownKeyIndices(in: arguments) {
        expect(places.contains(key), "a written key is beyond the arguments")
    }
    if case .absolute(let place) = StreamDeadline(of: command, arguments) {
        expect(places.contains(place), "a deadline is beyond the arguments")
    }
    _ = command.readsUndeclaredKeys(arguments)
    if command == .tagApply { _ = TagRequest(command, arguments)?.invalidation(arguments) }
}

/// Ends the run with a sentence, which `precondition` keeps to itself in optimised code.
private func expect(_ holds: Bool, _ sentence: String) {
    if !holds { fatalError(sentence) }
}
