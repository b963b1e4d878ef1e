// Lua scripts and functions.
// Each core has its own interpreter.
