import Scripting
import Service

/// What INFO says of scripts and functions.
struct ScriptFigures: Sendable {
    var scripts = (count: 0, bytes: 0)
    var functions = FunctionSet()
    var interpreterBytes = (scripts: 0, functions: 0)
}

extension SharedScripting {
    var figures: ScriptFigures {
        ScriptFigures(
            scripts: scripts.size, functions: functions.current,
            interpreterBytes: (
                scriptInterpreterBytes.load(ordering: .relaxed),
                functionInterpreterBytes.load(ordering: .relaxed)
            ))
    }
}

extension InfoText {
    mutating func writeScripts() {
        let figures = report.facts.scripts
        let interpreters = figures.interpreterBytes
        field("used_memory_lua", interpreters.scripts)
        field("used_memory_vm_eval", interpreters.scripts)
        field("used_memory_lua_human", FixedText.human(interpreters.scripts))
        field("used_memory_scripts_eval", figures.scripts.bytes)
        field("number_of_cached_scripts", figures.scripts.count)
        field("number_of_functions", figures.functions.functionCount)
        field("number_of_libraries", figures.functions.libraries.count)
        field("used_memory_vm_functions", interpreters.functions)
        bytes("used_memory_vm_total", interpreters.scripts + interpreters.functions)
        field("used_memory_functions", figures.functions.bytes)
        bytes("used_memory_scripts", figures.scripts.bytes + figures.functions.bytes)
    }
}
