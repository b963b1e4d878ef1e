import Glibc
import Hooks
import Reactor
import Wire

/// DEBUG POINT: holds, fails and releases the places where the node waits for something outside it.
package enum PointCommand {
    /// Returns whether a setting may have changed. Then the caller has all cores take a turn, and replies OK. Otherwise the reply has
    /// been written.
    package static func perform(_ arguments: Arguments, on points: [HoldPoint], reply: inout ReplyWriter)
        -> Bool
    {
        let verb = arguments[2].text.lowercased()
        switch (verb, arguments.count) {
        case ("list", 3):
            reply.map(points.count)
            for point in points {
                reply.bulk(point.name)
                reply.bulk(state(of: point))
            }
            return false
        case ("release", 3):
            for point in points { point.set(.open) }
            return true
        case ("hold", 4), ("release", 4), ("reached", 4), ("fail", 5): break
        default:
            reply.error(
                "ERR DEBUG POINT takes LIST, HOLD name, FAIL name ENOSPC|EIO, REACHED name or RELEASE [name]"
                    as StaticString)
            return false
        }
        let name = arguments[3].text.lowercased()
        guard let point = points.first(where: { $0.name == name }) else {
            reply.error("ERR this node has no such point; DEBUG POINT LIST names them" as StaticString)
            return false
        }
        switch verb {
        case "reached":
            reply.integer(point.isReached ? 1 : 0)
            return false
        case "fail":
            guard point.canFail, let errno = ["enospc": ENOSPC, "eio": EIO][arguments[4].text.lowercased()]
            else {
                reply.error(
                    point.canFail ? "ERR the error must be ENOSPC or EIO" : "ERR \(name) can only be held")
                return false
            }
            point.set(.failing(DiskError(errno: errno)))
        default: point.set(verb == "hold" ? .held : .open)
        }
        return true
    }

    private static func state(of point: HoldPoint) -> String {
        let suffix = point.isReached ? ", reached" : ""
        return switch point.setting {
        case .open: "open"
        case .held: "held" + suffix
        case .failing: "failing" + suffix
        }
    }
}
