import Keyspace

// One group, until the shard has key groups.
extension Shard {
    var keyGroupGeneration: Int { 0 }
    var keyGroupRules: [(name: String, prefix: [UInt8])] { [] }
    func keyGroup(of key: RawSpan) -> Int { 0 }
}
