import Commands
import Durability
import Hooks
import Keyspace
import MemoryBudget
import Node
import Scripting

extension CoreState {
    mutating func performScript(_ index: ConnectionIndex, _ command: SubcommandID, _ call: borrowing Call)
        -> Progress
    {
        do throws(ScriptError) {
            switch command {
            case .scriptLoad:
                let name = try scripting.code.cached(call.arguments[2], isLoaded: true, scriptLimits).name
                clients.connections[index].reply.bulk(name.span.raw)
            case .functionLoad, .functionDelete, .functionFlush, .functionRestore:
                return try changeFunctions(index, call)
            default:
                try base.node.scripting.perform(
                    command, call.arguments, now: base.now, reply: &clients.connections[index].reply)
            }
        } catch {
            clients.connections[index].reply.error(error.text)
        }
        return .goOn
    }

    /// Admits a change, and has it made while all shards are held.
    private mutating func changeFunctions(_ index: ConnectionIndex, _ call: borrowing Call)
        throws(ScriptError)
        -> Progress
    {
        let change = try functionLoader.change(for: call.arguments, isRepeated: clients.isPrimaryLink(index))
        if base.conditions.contains(.synchronous), let progress = holdReplyForReplicas(index, for: .function)
        {
            return progress
        }
        let (copy, database, caller) = (
            FunctionLoader.record(of: call.arguments), call.database, clients.connections[index].socket
        )
        let corePort = clients.endpoint(of: index, base)?.index
        if let holder = clients.connections[index].heldLocks?.step, call.flags.contains(.holdsKeys) {
            own.beginCollecting(for: holder.part(of: base.id), base)
            let reply = apply(change, copy, in: database, corePort: corePort)
            own.endCollecting(for: holder, base)
            clients.connections[index].reply.raw(reply.span.raw)
            return .goOn
        }
        let ticket = clients.awaitPlace(index, for: call)
        _ = stopUntilAnswered(index)
        beginStepOnAllShards { _ in
        } whileHeld: { state in
            let reply = state.apply(change, copy, in: database, corePort: corePort)
            state.own.publishEffects(state.base)
            state.deliverScriptReply(reply.span.raw, to: caller, ticket: ticket, hasWritten: true)
        } finish: { _ in
        }
        return .stopAfter
    }

    private mutating func apply(
        _ change: FunctionSet.Change, _ request: RequestCopy, in database: DatabaseIndex, corePort: Int?
    ) -> [UInt8] {
        base.node.scripting.apply(
            change, of: request, in: database, corePort: corePort, now: base.now, shard: &own.shard,
            effects: &own.effects)
    }

    /// A snapshot's libraries take the place of the node's. Returns what is wrong with them.
    func adoptLibraries(_ codes: [[UInt8]]) -> RDBReader.Failure? {
        do throws(ScriptError) {
            try base.node.scripting.functions.apply(try functionLoader.change(toSnapshot: codes))
            return nil
        } catch {
            return RDBReader.Failure(
                .itemNotHeld("a function library that fails to load (\(error.text))"), at: 0)
        }
    }
}
