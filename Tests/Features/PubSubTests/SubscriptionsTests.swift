import Hooks
import PubSub
import Testing

struct SubscriptionsTests {
    @Test func agreesWithASetOfPairs() {
        var subscriptions = Subscriptions()
        var model: Set<[Int]> = []
        var seed: UInt64 = 7
        for _ in 0..<1500 {
            seed = seed &* 6_364_136_223_846_793_005 &+ 1
            let (client, name, kind) = (
                Int(seed >> 20 % 4), Int(seed >> 30 % 2), SubscriptionKind.allCases[Int(seed >> 40 % 3)]
            )
            if seed >> 62 == 0 {
                subscriptions.add(ConnectionIndex(client), to: [UInt8(name)], kind)
                model.insert([client, name, kind.rawValue])
            } else {
                subscriptions.remove(ConnectionIndex(client), from: [UInt8(name)], kind)
                model.remove([client, name, kind.rawValue])
            }
            let expected = (0..<4).filter { model.contains([$0, name, kind.rawValue]) }
            let isSubscriber = model.contains { $0[0] == client }
            #expect(subscriptions.clients(of: [UInt8(name)], kind).map(\.offset).sorted() == expected)
            #expect(subscriptions.has([UInt8(name)], kind) != expected.isEmpty)
            #expect(subscriptions.allClients.contains(ConnectionIndex(client)) == isSubscriber)
        }
    }
}
