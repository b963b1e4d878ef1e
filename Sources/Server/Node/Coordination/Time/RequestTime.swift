import Commands
import Keyspace

/// When a request happens. All commands of a transaction or script have the same.
struct RequestTime: Equatable {
    /// Its place among the requests on its keys: a key has expired if its deadline is earlier. It lies between the request's arrival
    /// and the present.
    var now = UnixMillis(rawValue: 0)
    /// How much later it runs. Its TTLs count from then, so waiting does not use them up.
    var lateMillis: Int32 = 0
}

extension Call {
    var time: RequestTime { RequestTime(now: now, lateMillis: lateMillis) }
}
