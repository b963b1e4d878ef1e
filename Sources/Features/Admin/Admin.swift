// Admin: the commands that operators use (INFO, CONFIG, CLIENT, ACL, SLOWLOG, LATENCY, MEMORY, DEBUG) and MONITOR.
//
// Most of them concern every core, and so have three parts: a value parsed from the request, each core's answer to it, and a function
// that writes the reply from all answers. Node carries the values between the cores. A parser that returns nil has written the reply.
//
// `Administration` is the state of one core, and `SharedAdministration` that of the node. Other features appear in INFO as `InfoLines`.
