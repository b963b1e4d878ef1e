import Wire

/// A core's latest scripts by the argument that named them, which saves parsing or computing a digest and a dictionary lookup.
/// Each argument has one place, and a newer script takes it.
struct RecentScripts {
    /// What the argument is.
    enum Naming { case name, text }

    private static var capacity: Int { 32 }

    private let naming: Naming
    private var scripts = [Script?](repeating: nil, count: capacity)

    init(by naming: Naming) { self.naming = naming }

    private static func place(of argument: RawSpan) -> Int {
        let count = argument.byteCount
        guard count > 0 else { return 0 }
        return (count + Int(argument.byte(at: count / 2)) + 5 * Int(argument.byte(at: count - 1))) % capacity
    }

    func find(_ argument: RawSpan) -> Script? {
        guard let script = scripts[Self.place(of: argument)] else { return nil }
        let bytes = naming == .name ? script.name : script.source.text
        return argument.isEqual(to: bytes.span.raw) ? script : nil
    }

    mutating func note(_ script: Script, as argument: RawSpan) { scripts[Self.place(of: argument)] = script }

    mutating func removeAll() { self = RecentScripts(by: naming) }
}
