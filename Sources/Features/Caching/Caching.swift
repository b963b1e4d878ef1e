// Caching: client-side caching, leases and hot keys.
// A feature: it has one state per core, and answers with actions (see Hooks).
