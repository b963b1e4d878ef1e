extension Directive {
    static let valueDirectives: [Directive] = [
        .init(
            "value-compression", .flag, "no", .live, .honoured, .memory,
            "keep string values that are not in use compressed, with dictionaries trained on them"),
        .init(
            "value-compression-idle", .natural, "60", .live, .honoured, .memory,
            "seconds without use after which a value is compressed; 0 compresses every value at once"),
        .init(
            "value-compression-max-size", .memory(64...1 << 20), "131072", .live, .honoured, .memory,
            "longest value that is compressed"),
        .init(
            "value-compression-min-saving", .integer(0...99), "20", .live, .honoured, .memory,
            "percent of its memory that compressing a key must save; 0, for tests, compresses even what grows"
        ),
        .init(
            "hash-max-listpack-entries", alias: "hash-max-ziplist-entries", .large, "512", .live,
            .honoured, .values, "fields of a packed hash"),
        .init(
            "hash-max-listpack-value", alias: "hash-max-ziplist-value", .bytes, "64", .live,
            .honoured, .values, "longest value in a packed hash"),
        .init(
            "list-max-listpack-size", alias: "list-max-ziplist-size",
            .integer(Int64(Int32.min)...Int64(Int32.max)),
            "-2", .live, .honoured, .values, "size of a packed list"),
        .init(
            "list-compress-depth", .natural, "0", .live, .accepted("lists are not compressed"), .values,
            "packs at a list's ends that stay uncompressed"),
        .init(
            "set-max-intset-entries", .large, "512", .live, .honoured, .values,
            "members of a packed set of integers"),
        .init(
            "zset-max-listpack-entries", alias: "zset-max-ziplist-entries", .large, "128", .live,
            .honoured, .values, "members of a packed sorted set"),
        .init(
            "zset-max-listpack-value", alias: "zset-max-ziplist-value", .bytes, "64", .live,
            .honoured, .values, "longest member of a packed sorted set"),
        .init(
            "hll-sparse-max-bytes", .bytes, "3000", .live, .accepted(Reason.types), .values,
            "size of a sparse HyperLogLog"),
        .init(
            "stream-node-max-bytes", .bytes, "4096", .live, .accepted(Reason.types), .values,
            "bytes of a stream's nodes"),
        .init(
            "stream-node-max-entries", .large, "100", .live, .accepted(Reason.types), .values,
            "entries of a stream's nodes"),
        .init(
            "set-max-listpack-entries", .large, "128", .live, .honoured, .values,
            "members of a packed set"),
        .init(
            "set-max-listpack-value", .bytes, "64", .live, .honoured, .values,
            "longest member of a packed set"),
    ]
}
