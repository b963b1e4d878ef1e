import Commands
import Keyspace

/// When a request happens. All commands of a transaction or script have the same.
struct RequestTime: Equatable {
    /// Its place among the requests on its keys: a key has expired if its deadline is earlier. It lies between the request's arrival
    /// and the present.
    var now = UnixMillis(rawValue: 0)
    /// How much later it runs. Its TTLs count from then, so waiting does not use them up.
    var lateMillis: Int32 = 0

    /// The same request in a later place. Its TTLs count from no later than before, or from there.
    func moved(to later: UnixMillis) -> RequestTime {
        let late = now.rawValue + Int64(lateMillis) - later.rawValue
        return RequestTime(now: later, lateMillis: Int32(clamping: min(max(0, late), Int64(lateMillis))))
    }
}

extension Call {
    var time: RequestTime { RequestTime(now: now, lateMillis: lateMillis) }
}
