// Lua scripts and functions: their text, which all cores share, and the interpreter, of which each core has its own.
// Nothing here executes a command. An interpreter stops at each `redis.call`, and the node answers it.
//
//   Script, ScriptCache             what EVAL and SCRIPT LOAD have brought
//   Library, FunctionStore          what FUNCTION LOAD has brought
//   Interpreter                     the sandbox of CShims/lua
//   LuaTokens, KeyAnalysis          whether a script can touch keys other than KEYS
//   LongScripts                     scripts that have run long enough for BUSY and SCRIPT KILL
//   SharedScripting, Commands/      all that the cores share, and SCRIPT, FUNCTION and INFO over it

/// Why a script or library is refused: the text of the error reply.
package struct ScriptError: Error, Equatable {
    package let text: String

    package init(_ text: String) { self.text = text }
}
