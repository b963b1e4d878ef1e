import Wire

/// Divides a frame's commands into steps.
///
/// A run of commands that each have one owner or divide by key is a parallel step: every core applies its shares. If the run has a
/// block, a divided command or a message, the step is atomic: readers wait for its keys until all cores are done. A write whose data
/// flows between cores, or that has no key, needs all earlier ones done. It is in a serial step, which one core dispatches like a
/// client's pipeline.
struct FramePlan {
    private(set) var records: [Frame.Record] = []
    private(set) var arguments: [ArgumentRange] = []
    private(set) var shares: [Frame.Share] = []
    private(set) var steps: [Frame.Step] = []
    private(set) var database: Int?
    private(set) var hasMessages = false
    /// By record: its reach, which is nil for MULTI and EXEC, and where its cores end in `owners`.
    private var places: [(reach: Frame.Reach?, ownersEnd: Int)] = []
    private var owners: [Int] = []
    /// The index of the open block's MULTI.
    private var blockStart: Int?

    /// Beside serial steps, a shorter run is not worth having all cores wait for each other.
    static var parallelRecordsMin: Int { 32 }

    /// Reserves for as many records as a frame of short writes has, so that the arrays need not grow step by step.
    init(byteCount: Int) {
        let count = min(byteCount / 64 + 1, 256)
        records.reserveCapacity(count)
        arguments.reserveCapacity(3 * count)
        places.reserveCapacity(count)
        owners.reserveCapacity(count)
    }

    mutating func add(
        _ command: Arguments, at bytes: Range<Int>, reach: (Arguments, inout [Int]) -> Frame.Reach
    ) {
        let name = command[0]
        if command.count == 2, name.byteCount == 6, name.spells("select"),
            let number = Decimal.parse(command[1])
        {
            database = Int(number)
            return
        }
        let first = arguments.count
        arguments.append(addingCapacity: command.count) {
            for index in command.ranges.indices { $0.append(command.ranges[index]) }
        }
        records.append(Frame.Record(bytes: bytes, arguments: first..<arguments.count, database: database))
        if command.count == 1, name.spells("multi") {
            blockStart = places.count
            places.append((nil, owners.count))
        } else if command.count == 1, name.spells("exec"), let start = blockStart.take() {
            places.append((nil, owners.count))
            guard places[start...].contains(where: { $0.reach == .serial }) else { return }
            for index in start..<places.count { places[index].reach = .serial }
        } else {
            let found = reach(command, &owners)
            if found == .message { hasMessages = true }
            places.append((found, owners.count))
        }
    }

    mutating func finish(coreCount: Int) {
        var (serialStart, start) = (0, 0)
        while start < places.count {
            let end = places[start...].firstIndex { $0.reach == .serial } ?? places.count
            if end - start >= min(Self.parallelRecordsMin, places.count) {
                addSerial(serialStart..<start)
                addParallel(start..<end, coreCount: coreCount)
                serialStart = end
            }
            start = end + 1
        }
        addSerial(serialStart..<places.count)
    }

    private mutating func addSerial(_ range: Range<Int>) {
        if !range.isEmpty { steps.append(Frame.Step(records: range)) }
    }

    private mutating func addParallel(_ range: Range<Int>, coreCount: Int) {
        var step = Frame.Step(records: range, firstShares: Array(repeating: nil, count: coreCount))
        shares.reserveCapacity(shares.count + range.count)
        for index in range.reversed() {
            let (reach, end) = places[index]
            let start = index == 0 ? 0 : places[index - 1].ownersEnd
            if reach == .message { step.messages.append(index) }
            if reach != .keys || end - start > 1 { step.isAtomic = true }
            for place in start..<end {
                let core = owners[place]
                let next = step.firstShares[core]
                if let next, shares[next].record == index { continue }
                if next == nil { step.cores.append(core) }
                step.firstShares[core] = shares.count
                shares.append(Frame.Share(record: index, next: next))
            }
        }
        step.messages.reverse()
        steps.append(step)
    }
}
