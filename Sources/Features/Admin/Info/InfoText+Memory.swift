import Service

extension InfoText {
    mutating func writeMemory() {
        writeUse()
        append(report.features.scripts)
        bytes("maxmemory", Int(clamping: report.settings.maxMemoryBytes))
        field("maxmemory_policy", report.settings.maxMemoryPolicy.rawValue)
        writeAllocator()
    }

    private mutating func writeUse() {
        let (used, peak) = (report.usedBytes, max(report.usedBytes, report.facts.usedBytesPeak))
        let dataset = max(0, used - report.overheadBytes)
        bytes("used_memory", used)
        bytes("used_memory_rss", report.facts.residentBytes)
        bytes("used_memory_peak", peak)
        field("used_memory_peak_perc", FixedText.percent(used, of: peak))
        field("used_memory_overhead", report.overheadBytes)
        field("used_memory_startup", report.facts.usedBytesAtStart)
        field("used_memory_dataset", dataset)
        field(
            "used_memory_dataset_perc", FixedText.percent(dataset, of: used - report.facts.usedBytesAtStart))
        field("allocator_allocated", used)
        field("allocator_active", report.activeBytes)
        field("allocator_resident", report.keptBytes)
        zeros("allocator_muzzy")
        bytes("total_system_memory", report.facts.machineBytes)
    }

    private mutating func writeAllocator() {
        let (used, resident) = (report.usedBytes, report.facts.residentBytes)
        let (active, kept) = (report.activeBytes, report.keptBytes)
        field("allocator_frag_ratio", FixedText.ratio(active, used))
        field("allocator_frag_bytes", active - used)
        field("allocator_rss_ratio", FixedText.ratio(kept, active))
        field("allocator_rss_bytes", kept - active)
        field("rss_overhead_ratio", FixedText.ratio(resident, kept))
        field("rss_overhead_bytes", resident - kept)
        field("mem_fragmentation_ratio", FixedText.ratio(resident, used))
        field("mem_fragmentation_bytes", resident - used)
        field("mem_not_counted_for_evict", report.sum(\.bufferBytes))
        field("mem_replication_backlog", report.backlogBytes)
        field("mem_total_replication_buffers", report.features.replicationBytes)
        field("mem_clients_slaves", report.features.replicationBytes - report.backlogBytes)
        field("mem_clients_normal", report.bytesOfClients)
        field("mem_cluster_links", report.features.clusterLinks.bytes)
        field("mem_aof_buffer", report.features.aofBufferBytes)
        field("mem_allocator", "arena")
        zeros("mem_overhead_db_hashtable_rehashing")
        // Percent of a core's time, as in Redis.
        field("active_defrag_running", report.largest(\.compactionEffort))
        field("lazyfree_pending_objects", report.sum(\.lazyFree.pending))
        field("lazyfreed_objects", report.sum(\.lazyFree.freed))
    }
}
