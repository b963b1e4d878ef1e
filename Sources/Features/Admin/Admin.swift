// Admin: INFO, CONFIG, CLIENT, ACL, SLOWLOG, LATENCY, MEMORY and DEBUG.
// A feature: it has one state per core, and answers with actions (see Hooks).
