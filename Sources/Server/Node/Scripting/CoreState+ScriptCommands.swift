import Commands
import Hooks
import Scripting
import Wire

extension CoreState {
    /// The subcommands of SCRIPT and FUNCTION.
    mutating func performScript(_ index: Int, _ command: SubcommandID, _ call: borrowing Call) -> Progress {
        let arguments = call.arguments
        do throws(ScriptError) {
            switch command {
            case .scriptLoad:
                let name = try cachedScript(arguments[2], isLoaded: true).name
                connections[index].reply.bulk(name.span.raw)
            case .scriptExists:
                connections[index].reply.array(arguments.count - 2)
                for place in 2..<arguments.count {
                    let script = SHA1(hexadecimal: arguments[place]).flatMap(node.scripting.scripts.find)
                    connections[index].reply.integer(script == nil ? 0 : 1)
                }
            case .scriptFlush:
                guard arguments.count == 2 || arguments.count == 3 && arguments[2].isFlushMode else {
                    throw ScriptError("ERR SCRIPT FLUSH only support SYNC|ASYNC option")
                }
                node.scripting.scripts.flush()
                connections[index].reply.ok()
            case .scriptKill, .functionKill:
                try node.scripting.running.kill(functions: command == .functionKill)
                connections[index].reply.ok()
            case .functionList: try listFunctions(index, arguments)
            case .functionDump: dumpFunctions(index)
            case .functionStats: reportFunctions(index)
            default: return try changeFunctions(index, call)
            }
        } catch {
            connections[index].reply.error(error.text)
        }
        return .goOn
    }
}

extension RawSpan {
    var isFlushMode: Bool { spells("sync") || spells("async") }
}
