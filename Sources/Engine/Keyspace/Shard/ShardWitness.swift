#if DEBUG
    /// Is told what a shard runs and removes, so that a simulation can judge it. Only debug builds have it.
    package protocol ShardWitness: AnyObject {
        /// A command is about to use its keys on this shard.
        func willRun(_ command: WitnessedCommand, on shard: borrowing Shard)
        /// - Parameter deadline: nil if the key is evicted.
        func willRemove(_ key: [UInt8], in database: Int, deadline: UnixMillis?)
        /// A key is watched as missing, while the shard still has its expired entry.
        func willWatchExpired()
    }

    /// A command as a `ShardWitness` sees it.
    package struct WitnessedCommand {
        package enum Way {
            case onShard
            /// It reads other shards' keys too: from a read copy, or from shards that are borrowed.
            case withoutOwner
        }

        /// As the client has spelled it.
        package let name: [UInt8]
        /// Of all shards.
        package let keys: [[UInt8]]
        package let now: UnixMillis
        package let lateMillis: Int32
        package let way: Way

        package init(name: [UInt8], keys: [[UInt8]], now: UnixMillis, lateMillis: Int32, way: Way) {
            (self.name, self.keys, self.now) = (name, keys, now)
            (self.lateMillis, self.way) = (lateMillis, way)
        }
    }

    extension Shard {
        func showWitness(removalOf id: EntryID, in database: Int, deadline: UnixMillis?) {
            guard let witness else { return }
            let key = key(of: id)
            // Unsafe: the bytes are copied within the call.
            witness.willRemove(
                unsafe key.withUnsafeBytes { unsafe Array($0) }, in: database, deadline: deadline)
        }
    }
#endif
