// Migration: moving slots and keys to other nodes.
// A feature: it has one state per core, and answers with actions (see Hooks).
