import Hooks
import Service
import Synchronization

/// What all cores know of scripts.
package final class SharedScripting: Sendable {
    package let scripts = ScriptCache()
    package let functions = FunctionStore()
    package let running = LongScripts()
    /// Memory of all cores' interpreters, about.
    package let scriptInterpreterBytes = Atomic<Int>(0)
    package let functionInterpreterBytes = Atomic<Int>(0)

    package init() {}

    /// The code of each library.
    package var libraries: [[UInt8]] { functions.current.libraries.map(\.source.text) }

    /// The size of the code that the node keeps, for MEMORY STATS.
    package var codeBytes: (scripts: Int, functions: Int) { (scripts.size.bytes, functions.current.bytes) }

    /// The lines of INFO memory.
    package var infoLines: InfoLines {
        let (cached, functions) = (scripts.size, functions.current)
        let scriptBytes = scriptInterpreterBytes.load(ordering: .relaxed)
        let functionBytes = functionInterpreterBytes.load(ordering: .relaxed)
        var info = InfoLines()
        info.field("used_memory_lua", scriptBytes)
        info.field("used_memory_vm_eval", scriptBytes)
        info.field("used_memory_lua_human", FixedText.human(scriptBytes))
        info.field("used_memory_scripts_eval", cached.bytes)
        info.field("number_of_cached_scripts", cached.count)
        info.field("number_of_functions", functions.functionCount)
        info.field("number_of_libraries", functions.libraryCount)
        info.field("used_memory_vm_functions", functionBytes)
        info.field("used_memory_vm_total", scriptBytes + functionBytes)
        info.field("used_memory_vm_total_human", FixedText.human(scriptBytes + functionBytes))
        info.field("used_memory_functions", functions.bytes)
        info.field("used_memory_scripts", cached.bytes + functions.bytes)
        info.field("used_memory_scripts_human", FixedText.human(cached.bytes + functions.bytes))
        return info
    }
}
