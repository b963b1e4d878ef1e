import Commands
import Reactor

/// Puts the requests of a run into one order that agrees with each key's history, with real time, and with the table under "Ordering" in
/// docs/limits.md.
struct SerialOrder {
    private var requests: [Request]
    private var numbers: [ObjectIdentifier: Int] = [:]
    /// By request: those that must come first, and why.
    private var earlier: [[(number: Int, reason: String)]]

    /// - Parameter isStrict: `pipeline-order strict`.
    init(_ history: History, clients: [Client], isStrict: Bool) {
        let ran = clients.flatMap(\.requests).filter { $0.ranAt < .max && $0.refusal == nil }
        requests = (ran + history.removals).sorted { $0.ranAt < $1.ranAt }
        earlier = requests.map { _ in [] }
        for (number, request) in requests.enumerated() { numbers[ObjectIdentifier(request)] = number }

        var keysUsed: [ObjectIdentifier: [Int]] = [:]
        for (key, all) in history.accesses.enumerated() {
            let judged = all.filter { numbers[ObjectIdentifier($0.request)] != nil }
            let accesses = judged.filter { $0.request.depends(on: key, history.space) }
            followPops(passingOver: key, among: judged, history.space)
            followConflicts(accesses, reason: "on \(history.space.keys[key].name.summary)")
            var (known, later) = (Int.max, [History.Access]())
            for access in accesses.reversed() {
                later.append(access)
                if access.writes {
                    let first = later.partition { $0.seesUpTo >= access.request.ranAt }
                    noteSituation("a copy is read during its owner's turn with a write", if: first > 0)
                    known = later[first...].reduce(known) { min($0, $1.request.answeredAt) }
                    later.removeSubrange(first...)
                    access.request.knownAt = min(access.request.knownAt, known)
                }
                keysUsed[ObjectIdentifier(access.request), default: []].append(key)
            }
        }
        for client in clients { followConnection(client, keysUsed: keysUsed, isStrict: isStrict) }
    }

    private mutating func require(_ first: Request?, before second: Request, _ reason: String) {
        guard let first, first !== second, let from = numbers[ObjectIdentifier(first)],
            let to = numbers[ObjectIdentifier(second)]
        else { return }
        earlier[to].append((from, reason))
    }

    private mutating func followConflicts(_ accesses: [History.Access], reason: String) {
        var (write, reads) = (Request?.none, [History.Access]())
        for access in accesses {
            require(write, before: access.request, reason)
            guard access.writes else {
                reads.append(access)
                continue
            }
            // An invalidation counts as a write to every key, but leaves the copies of keys without its tags. The replay judges such a read.
            let keepsCopies =
                access.request.operations.allSatisfy {
                    [.tagInvalidate, .tagInvalidatePrefix].contains($0.template.command)
                } && !access.request.operations.isEmpty
            for read in reads where !(keepsCopies && read.isFromCopy) {
                require(read.request, before: access.request, reason)
            }
            (write, reads) = (access.request, keepsCopies ? reads.filter(\.isFromCopy) : [])
        }
    }

    /// A pop that a later key has served has found this one empty at some time since its last look, which may be long ago.
    private mutating func followPops(
        passingOver key: Int, among accesses: [History.Access], _ space: KeySpace
    ) {
        for (place, access) in accesses.enumerated() where access.request.passesOver(key, space) {
            let (pop, reason) = (access.request, "on \(space.keys[key].name.summary)")
            func changes(_ other: History.Access) -> Bool {
                other.writes && other.request.depends(on: key, space)
            }
            require(accesses[..<place].last(where: changes)?.request, before: pop, reason)
            guard
                let next = accesses[(place + 1)...].first(where: {
                    changes($0) && !$0.request.mayBlock && $0.request.ranAt > pop.lastTriedAt
                })
            else { continue }
            require(pop, before: next.request, reason)
        }
    }

    /// A connection's requests for one key keep their order. Whoever knows of one of its writes or messages finds the writes before it.
    private mutating func followConnection(
        _ client: Client, keysUsed: [ObjectIdentifier: [Int]], isStrict: Bool
    ) {
        var latest: [Int: Request] = [:]
        for request in client.requests where numbers[ObjectIdentifier(request)] != nil {
            for key in isStrict ? [0] : keysUsed[ObjectIdentifier(request)] ?? [] {
                require(latest.updateValue(request, forKey: key), before: request, "in its connection")
            }
        }
        var known = Int.max
        for request in client.requests.reversed() {
            known = min(known, request.knownAt)
            request.dueAt = min(request.answeredAt, request.writes ? known : .max)
        }
    }

    /// - Throws: a cycle, if there is no such order.
    func sorted() throws(Finding) -> [Request] {
        var isDone = requests.map { _ in false }
        var open = Array(requests.indices)
        let byDue = open.sorted { requests[$0].dueAt < requests[$1].dueAt }
        var (order, firstDue) = ([Request](), 0)
        func obstacle(to number: Int) -> (number: Int, reason: String)? {
            if let found = earlier[number].first(where: { !isDone[$0.number] }) { return found }
            let due = requests[byDue[firstDue]].dueAt
            return due < requests[number].sentAt
                ? (byDue[firstDue], "in real time: clients knew of it at #\(due)") : nil
        }
        while let first = open.first {
            while isDone[byDue[firstDue]] { firstDue += 1 }
            guard let place = open.firstIndex(where: { obstacle(to: $0) == nil }) else {
                var path = [(number: first, reason: "")]
                while let next = obstacle(to: path[path.count - 1].number) {
                    let start = path.firstIndex { $0.number == next.number }
                    path.append(next)
                    guard let start else { continue }
                    let lines = path[(start + 1)...].map {
                        "\n  comes after (\($0.reason))\n\(requests[$0.number])"
                    }
                    throw Finding(.order, "\n\(requests[next.number])" + lines.joined())
                }
                preconditionFailure("every request that is left has an obstacle")
            }
            isDone[open[place]] = true
            order.append(requests[open.remove(at: place)])
        }
        return order
    }
}

extension Request {
    /// A client that was blocked changes only the key that has served it. One that timed out has done nothing.
    fileprivate func depends(on key: Int, _ space: KeySpace) -> Bool {
        guard mayBlock, replies.last?.errorCode == nil else { return true }
        guard let reply = replies.last, reply != .null else { return false }
        guard case .bulk(let served)? = reply.elements?.first else { return true }
        return space.keys[key].name == served
    }

    fileprivate func passesOver(_ key: Int, _ space: KeySpace) -> Bool {
        guard mayBlock, case .bulk(let served)? = replies.last?.elements?.first else { return false }
        return operations[0].keys.prefix { space.keys[$0].name != served }.contains(key)
    }
}
