// What a shard costs: bytes a key, nanoseconds a lookup, the slowest insert, how late keys expire,
// nanoseconds an eviction. One thread, no
// network, a few seconds each.
//
//     swift run -c release shard-bench [bytes | grow | find | ttl | expire | evict | flush | collections]...
import Glibc
import Keyspace

var wanted = Set(CommandLine.arguments.dropFirst())
if wanted.isEmpty { wanted = ["bytes", "grow", "find", "ttl", "expire", "evict", "flush", "collections"] }
if wanted.contains("collections") { wanted.formUnion(["hset", "hget", "sadd", "zadd", "lpush"]) }
if wanted.contains("bytes") { measureBytes() }
if wanted.contains("grow") {
    measureNothing(); measureGrowth()
}
if wanted.contains("find") {
    measureFind(keys: 10_000); measureFind(keys: 10_000_000)
    measureFind(keys: 10_000_000, hugePages: false)
}
if wanted.contains("ttl") { measureDeadlines() }
if wanted.contains("expire") { measureExpiry() }
if wanted.contains("evict") {
    for keys in [250_000, 5_000_000] { measureEviction(keys: keys) }
}
if wanted.contains("flush") { measureFlush() }
for elements in [100, 100_000] { measureCollections(wanted, elements: elements) }
