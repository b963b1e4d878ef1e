import Wire

extension CommandReply {
    /// COMMAND, and COMMAND INFO without names.
    static func infoOfAll(_ renames: CommandRenames, reply: inout ReplyWriter) {
        reply.array(renames.enabledSpecs.count)
        for spec in renames.enabledSpecs { info(spec, reply: &reply) }
    }

    /// COMMAND INFO name ...: a null for a name that is none.
    static func info(of arguments: borrowing Arguments, _ renames: CommandRenames, reply: inout ReplyWriter) {
        reply.array(arguments.count - 2)
        for index in 2..<arguments.count where !reply.isOverLimit {
            if let spec = spec(named: arguments[index], renames) {
                info(spec, reply: &reply)
            } else {
                reply.null()
            }
        }
    }

    /// Ten elements: name, arity, flags, first key, last key, step, categories, tips, key specs, subcommands.
    private static func info(_ spec: CommandSpec, reply: inout ReplyWriter) {
        reply.array(10)
        reply.bulk(spec.name)
        reply.integer(spec.arity)
        reply.names(of: spec.flags, CommandFlags.names)
        reply.integer(Int(spec.keyRange.first))
        reply.integer(Int(spec.keyRange.last))
        reply.integer(Int(spec.keyRange.step))
        reply.categories(spec.categories)
        reply.set(spec.tips.count)
        for tip in spec.tips { reply.bulk(tip) }
        reply.set(spec.keySpecs.count)
        for keys in spec.keySpecs { info(keys, reply: &reply) }
        if spec.subcommands.isEmpty { return reply.set(0) }
        reply.array(spec.subcommands.count)
        for subcommand in spec.subcommands { info(subcommand, reply: &reply) }
    }

    private static func info(_ keys: KeySpec, reply: inout ReplyWriter) {
        reply.map(keys.notes == nil ? 3 : 4)
        if let notes = keys.notes {
            reply.bulk("notes" as StaticString)
            reply.bulk(notes)
        }
        reply.bulk("flags" as StaticString)
        reply.names(of: keys.flags, KeyFlags.names)
        if keys.isUnknown {
            for step in ["begin_search", "find_keys"] {
                reply.bulk(step)
                reply.map(2)
                for word in ["type", "unknown", "spec"] { reply.bulk(word) }
                reply.map(0)
            }
            return
        }

        reply.bulk("begin_search" as StaticString)
        reply.map(2)
        reply.bulk("type" as StaticString)
        if let keyword = keys.keyword {
            for word in ["keyword", "spec"] { reply.bulk(word) }
            reply.map(2)
            for word in ["keyword", keyword, "startfrom"] { reply.bulk(word) }
        } else {
            reply.bulk("index" as StaticString)
            reply.bulk("spec" as StaticString)
            reply.map(1)
            reply.bulk("index" as StaticString)
        }
        reply.integer(keys.first)

        reply.bulk("find_keys" as StaticString)
        reply.map(2)
        reply.bulk("type" as StaticString)
        if keys.search == .counted {
            for word in ["keynum", "spec"] { reply.bulk(word) }
            reply.map(3)
            for (name, value) in [("keynumidx", 0), ("firstkey", 1), ("keystep", keys.step)] {
                reply.bulk(name)
                reply.integer(value)
            }
            return
        }
        reply.bulk("range" as StaticString)
        reply.bulk("spec" as StaticString)
        reply.map(3)
        reply.bulk("lastkey" as StaticString)
        reply.integer(keys.last)
        reply.bulk("keystep" as StaticString)
        reply.integer(keys.step)
        reply.bulk("limit" as StaticString)
        reply.integer(keys.search == .streams ? 2 : 0)
    }
}
