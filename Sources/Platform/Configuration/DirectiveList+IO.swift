extension Directive {
    static let ioDirectives: [Directive] = [
        .init(
            "registered-files", .flag, "yes", .atStart, .honoured, .cores,
            "send on busy connections through io_uring's registered file descriptors; Linux 6.13"),
        .init(
            "receive-bundles", .flag, "no", .atStart, .honoured, .cores,
            "let one io_uring receive fill several buffers; Linux 6.16"),
        .init(
            "zero-copy-send-min-size", .memory(0...1_073_741_824), "0", .atStart, .honoured, .cores,
            "let the NIC read strings of 64kb and more from where they are stored, in replies of at least this size; 0 disables it"
        ),
        .init(
            "busy-poll-usecs", .integer(0...10000), "0", .atStart, .honoured, .cores,
            "microseconds that an idle core polls its NIC queues (NAPI) before it sleeps; 0 disables it; Linux 6.9"
        ),
        .init(
            "prefer-busy-poll", .flag, "no", .atStart, .honoured, .cores,
            "with busy-poll-usecs, keep a polled NIC queue's interrupt masked; the NIC must defer interrupts"),
        .init(
            "connection-migration", .flag, "yes", .live, .honoured, .cores,
            "move a connection to the core whose keys it keeps writing, while that core has time to spare"),
        .init(
            "connection-steering", .choice(IOSettings.Steering.allCases.map(\.rawValue)), "no", .atStart,
            .honoured, .cores,
            "give a connection to the core whose CPU (cpu) or whose SMT sibling (sibling) receives its packets"
        ),
    ]
}
