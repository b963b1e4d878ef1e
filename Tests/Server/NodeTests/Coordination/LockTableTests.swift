import Reactor
import TestSupport
import Testing

@testable import Node

@Suite struct LockTableTests {
    private typealias Table = LockTable<Int, Int>

    /// The rule by itself: whoever came may run when no step that came earlier and is not finished wants the same.
    private struct Model {
        enum Kind: Equatable {
            case step(Int)
            case request(Int)
        }

        struct Item {
            let kind: Kind
            /// nil: the whole shard.
            let keys: Set<UInt64>?
            var isGranted = false

            func conflicts(with other: Item) -> Bool {
                guard let keys, let others = other.keys else { return true }
                return !keys.isDisjoint(with: others)
            }
            var isStep: Bool { if case .step = kind { true } else { false } }
            /// Others wait for it: a request does too that waits for several keys.
            var holds: Bool { isStep || keys?.count != 1 }
        }

        /// Unfinished steps and waiting requests, oldest first.
        var items: [Item] = []

        var holders: [Int] {
            items.compactMap { if $0.isGranted, case .step(let id) = $0.kind { id } else { nil } }
        }

        func isLocked(_ key: UInt64) -> Bool {
            items.contains { $0.holds && ($0.keys?.contains(key) ?? true) }
        }

        /// Grants what may run, in order of arrival; requests are done with that.
        mutating func grant() -> [Kind] {
            var granted: [Kind] = []
            for index in items.indices where !items[index].isGranted {
                let isFree = !items[..<index].contains {
                    ($0.isStep || !$0.isGranted) && $0.conflicts(with: items[index])
                }
                guard isFree else { continue }
                items[index].isGranted = true
                granted.append(items[index].kind)
            }
            items.removeAll { $0.isGranted && !$0.isStep }
            return granted
        }
    }

    @Test(arguments: [1 as UInt64, 2, 3, 4, 0xBEEF])
    func agreesWithTheRule(seed: UInt64) {
        var random = SimulatedRandom(seed: seed)
        var table = Table()
        var places: [Int: Table.Place] = [:]
        var model = Model()
        var requestKeys: [Int: Set<UInt64>] = [:]
        for step in 0..<5000 {
            switch random.below(10) {
            case 0...2:
                let isWhole = random.once(in: 12)
                let keys = (0...random.below(4)).map { _ in UInt64(random.below(6)) }
                let (place, holds) = table.announce(step, keys: isWhole ? nil : keys.map { .init(hash: $0) })
                places[step] = place
                model.items.append(.init(kind: .step(step), keys: isWhole ? nil : Set(keys)))
                #expect(
                    model.grant() == (holds ? [.step(step)] : []), "seed \(seed), step \(step): announcing")
            case 3...6:
                let isWhole = random.once(in: 12)
                let keys = Set((0...random.below(3)).map { _ in UInt64(random.below(6)) })
                for key in keys {
                    let isLocked = table.isLocked(.init(hash: key))
                    #expect(isLocked == model.isLocked(key), "seed \(seed), step \(step)")
                }
                let wanted = isWhole ? nil : keys.map { Table.Key(hash: $0) }
                guard table.areLocked(wanted) else { continue }
                table.wait(step, for: wanted)
                requestKeys[step] = keys
                model.items.append(.init(kind: .request(step), keys: isWhole ? nil : keys))
                #expect(model.grant().isEmpty, "seed \(seed), step \(step): a locked request may not run")
            case 7 where random.once(in: 3):
                let waiting = model.items.filter { $0.keys == nil && !$0.isGranted && $0.isStep }
                guard case .step(let id)? = waiting.randomElement(using: &random)?.kind else { continue }
                finish(id, places[id], &table, &model, requestKeys, "seed \(seed), step \(step): withdrawing")
            default:
                guard let id = model.holders.randomElement(using: &random) else { continue }
                finish(id, places[id], &table, &model, requestKeys, "seed \(seed), step \(step)")
            }
            #expect(table.isIdle == model.items.isEmpty, "seed \(seed), step \(step)")
        }
        // Everything finishes.
        while let id = model.holders.first {
            finish(id, places[id], &table, &model, requestKeys, "seed \(seed), at the end")
        }
        #expect(model.items.isEmpty && table.isIdle, "seed \(seed): somebody waits for nobody")
    }

    private func finish(
        _ id: Int, _ place: Table.Place?, _ table: inout Table, _ model: inout Model,
        _ requestKeys: [Int: Set<UInt64>],
        _ when: String
    ) {
        guard let place else { preconditionFailure("a step that holds its keys has a place") }
        let grants: [Model.Kind] = (model.holders.contains(id) ? table.finish(place) : table.withdraw(place))
            .map {
                switch $0 {
                case .step(let id): .step(id)
                case .request(let request): .request(request)
                }
            }
        model.items.removeAll { $0.kind == .step(id) }
        let expected = model.grant()
        #expect(
            grants.count == expected.count && expected.allSatisfy(grants.contains),
            "\(when): \(grants), not \(expected)")
        // First come, first served, for each key.
        for key in requestKeys.values.reduce(Set(), { $0.union($1) }) {
            let served = grants.compactMap {
                if case .request(let r) = $0, requestKeys[r]?.contains(key) == true { r } else { nil }
            }
            #expect(served == served.sorted(), "\(when): key \(key) is served out of order")
        }
    }
}
