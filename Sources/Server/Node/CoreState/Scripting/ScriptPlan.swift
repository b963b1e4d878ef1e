/// Where a script runs. Pure.
///
/// A script is atomic, and keeps its place in its client's pipeline. That is free if one core owns all of its keys: it travels there behind
/// the client's earlier requests, like any command. Any other script has to hold several shards, and would overtake requests that are still
/// on their way. So would the messages that a script publishes. Such a script goes alone: it waits for the replies before it, and the
/// requests behind it wait for its own.
///
/// For example, a client pipelines `SET a 1` and a script that reads `a`: both go to the owner of `a` at once. If the script also reads `b`
/// on another core, it waits for the reply to the SET, and then runs on the client's core, which borrows both shards.
struct ScriptPlan: Equatable {
    enum Place {
        /// The owner of its first key runs it on its own shard.
        case owner
        /// That core locks the other shards for it.
        case ownerWithLocks
        /// The client's core runs it on borrowed shards.
        case exclusiveStep
        /// The client's core runs it under the locks of its transaction.
        case transaction
    }

    struct Facts {
        var isInTransaction = false
        var spansCores = false
        /// An exclusive step of this core holds its shard anyway, and takes such scripts along.
        var fitsOpenStep = false
        var mayBorrowShards = false
        /// Its slot is moving, so the owner has to see whether the keys are still there.
        var checksKeys = false
        var mayPublish = false
        var awaitsReplies = false
    }

    let place: Place
    let goesAlone: Bool

    static func choose(_ facts: Facts) -> ScriptPlan {
        var place = facts.isInTransaction ? Place.transaction : .owner
        if place == .owner, facts.spansCores || facts.fitsOpenStep && !facts.awaitsReplies {
            place = facts.mayBorrowShards && !facts.checksKeys ? .exclusiveStep : .ownerWithLocks
        }
        return ScriptPlan(place: place, goesAlone: place != .owner || facts.checksKeys || facts.mayPublish)
    }
}
