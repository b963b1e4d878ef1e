// Leases, client-side caching and hot keys.
// Each core has its own tables; nothing here does I/O.
