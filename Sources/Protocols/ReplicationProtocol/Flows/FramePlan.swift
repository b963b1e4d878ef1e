import Wire

/// Divides a frame's commands into steps.
///
/// A run of commands and blocks that each need one core is a parallel step: every core applies its own. A write that spans
/// cores, or has no key, needs all earlier ones done and is in a serial step, which one core dispatches like a client's
/// pipeline.
struct FramePlan {
    private(set) var records: [Frame.Record] = []
    private(set) var arguments: [ArgumentRange] = []
    private(set) var steps: [Frame.Step] = []
    private(set) var database: Int?
    /// By record. All records of a block have the same.
    private var owners: [Int?] = []
    /// The index of the open block's MULTI.
    private var blockStart: Int?

    /// Beside serial steps, a shorter run is not worth having all cores wait for each other.
    static var parallelRecordsMin: Int { 32 }

    mutating func add(_ command: Arguments, at bytes: Range<Int>, owner: (Arguments) -> Int?) {
        let name = command[0]
        if command.count == 2, name.byteCount == 6, name.spells("select"),
            let number = Decimal.parse(command[1])
        {
            database = Int(number)
            return
        }
        let first = arguments.count
        for index in 0..<command.count { arguments.append(command.ranges[index]) }
        records.append(Frame.Record(bytes: bytes, arguments: first..<arguments.count, database: database))
        if command.count == 1, name.spells("multi") {
            blockStart = owners.count
            owners.append(nil)
        } else if command.count == 1, name.spells("exec"), let start = blockStart.take() {
            let inside = owners[(start + 1)...]
            let core = inside.first ?? nil
            let isLocal =
                inside.allSatisfy { $0 == core } && records[start...].allSatisfy { $0.database == database }
            owners.append(nil)
            for index in start..<owners.count { owners[index] = isLocal ? core : nil }
        } else {
            owners.append(owner(command))
        }
    }

    mutating func finish(coreCount: Int) {
        var (serialStart, start) = (0, 0)
        while start < owners.count {
            let end = owners[start...].firstIndex(of: nil) ?? owners.count
            if end - start >= min(Self.parallelRecordsMin, owners.count) {
                addSerial(serialStart..<start)
                addParallel(start..<end, coreCount: coreCount)
                serialStart = end
            }
            start = end + 1
        }
        addSerial(serialStart..<owners.count)
    }

    private mutating func addSerial(_ range: Range<Int>) {
        if !range.isEmpty { steps.append(Frame.Step(records: range, firstRecords: [], cores: [])) }
    }

    private mutating func addParallel(_ range: Range<Int>, coreCount: Int) {
        var first = [Int?](repeating: nil, count: coreCount)
        var cores: [Int] = []
        for index in range.reversed() {
            guard let core = owners[index] else { continue }
            if first[core] == nil { cores.append(core) }
            (records[index].next, first[core]) = (first[core], index)
        }
        steps.append(Frame.Step(records: range, firstRecords: first, cores: cores))
    }
}
