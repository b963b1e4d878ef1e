import Commands
import MemoryBudget
import Durability
import Hooks
import Keyspace
import Scripting
import Wire

// SCRIPT and FUNCTION, and libraries in snapshots and the AOF.
extension CoreState {
    mutating func performScript(_ index: ConnectionIndex, _ command: SubcommandID, _ call: borrowing Call)
        -> Progress
    {
        do throws(ScriptError) {
            switch command {
            case .scriptLoad:
                let name = try scripting.code.cached(call.arguments[2], isLoaded: true, scriptLimits).name
                connections[index].reply.bulk(name.span.raw)
            case .functionLoad, .functionDelete, .functionFlush, .functionRestore:
                return try changeFunctions(index, call)
            default:
                try node.scripting.perform(
                    command, call.arguments, now: now, reply: &connections[index].reply)
            }
        } catch {
            connections[index].reply.error(error.text)
        }
        return .goOn
    }

    private var functionLoader: FunctionLoader {
        FunctionLoader(memoryLimit: tuning.scripts.memoryLimit, logger: logger)
    }

    /// Admits a change, and has it made while all shards are held.
    private mutating func changeFunctions(_ index: ConnectionIndex, _ call: borrowing Call)
        throws(ScriptError)
        -> Progress
    {
        guard connections[index].order.isEmpty else { return stopUntilAnswered(index) }
        // A transaction has been admitted as a whole.
        if FunctionLoader.addsCode(call.arguments), isOverMemory, !isPrimaryLink(index),
            !call.flags.contains(.holdsKeys)
        {
            var marks = WaitingWrites.Marks()
            let room = makeRoom(for: call.arguments.byteCount, marks: &marks)
            if room == .none { throw ScriptError("\(Refusal.outOfMemory)") }
        }
        let change = try functionLoader.change(for: call.arguments, isRepeated: isPrimaryLink(index))
        if conditions.contains(.synchronous), let progress = holdReplyForReplicas(index, for: .function) {
            return progress
        }
        let (copy, database, caller) = (RequestCopy(call.arguments), call.database, connections[index].socket)
        let corePort = endpoint(of: index)?.index
        if let holder = connections[index].hold?.step, call.flags.contains(.holdsKeys) {
            beginCollecting(for: holder.part(of: id))
            let reply = apply(change, copy, in: database, corePort: corePort)
            endCollecting(for: holder)
            connections[index].reply.raw(reply.span.raw)
            return .goOn
        }
        let ticket = awaitPlace(index, for: call)
        _ = stopUntilAnswered(index)
        beginStepOnAllShards { _ in
        } whileHeld: { state in
            let reply = state.apply(change, copy, in: database, corePort: corePort)
            state.publishEffects()
            state.deliverScriptReply(reply.span.raw, to: caller, ticket: ticket, hasWritten: true)
        } finish: { _ in
        }
        return .stopAfter
    }

    private mutating func apply(
        _ change: FunctionSet.Change, _ request: RequestCopy, in database: DatabaseIndex, corePort: Int?
    ) -> [UInt8] {
        node.scripting.apply(
            change, of: request, in: database, corePort: corePort, now: now, shard: &shard, effects: &effects)
    }

    /// A snapshot's libraries take the place of the node's. Returns what is wrong with them.
    func adoptLibraries(_ codes: [[UInt8]]) -> RDBReader.Failure? {
        do throws(ScriptError) {
            try node.scripting.functions.apply(try functionLoader.change(toSnapshot: codes))
            return nil
        } catch {
            return RDBReader.Failure(
                .itemNotHeld("a function library that fails to load (\(error.text))"), at: 0)
        }
    }

    /// Repeats a FUNCTION command of the AOF. All cores read it, and the first one acts.
    func replayFunctionChange(_ arguments: Arguments) -> ScriptError? {
        guard id == .first else { return nil }
        do throws(ScriptError) {
            try node.scripting.functions.apply(try functionLoader.change(for: arguments, isRepeated: true))
            return nil
        } catch {
            return error
        }
    }
}
