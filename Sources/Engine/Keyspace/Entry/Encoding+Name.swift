extension Shard {
    /// What OBJECT ENCODING replies.
    package func encodingName(of id: EntryID) -> StaticString {
        isCompressed(id) ? "compressed" : isTimedPack(id) ? "listpackex" : encoding(of: id).name
    }
}

extension Encoding {
    /// What OBJECT ENCODING calls it.
    package var name: StaticString {
        switch self {
        case .raw: "raw"
        case .int: "int"
        case .embstr: "embstr"
        case .listpack: "listpack"
        case .intset: "intset"
        case .hashtable: "hashtable"
        case .quicklist: "quicklist"
        case .skiplist: "skiplist"
        case .stream: "stream"
        }
    }
}
