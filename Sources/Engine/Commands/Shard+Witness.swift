#if DEBUG
    import Keyspace
    import Wire

    extension Shard {
        /// Tells the shard's witness, if it has one, that a call uses its keys here.
        package func showWitness(_ call: borrowing Call, way: WitnessedCommand.Way = .onShard) {
            guard let witness else { return }
            var keys: [[UInt8]] = []
            for index in call.keyIndices where index < call.arguments.count {
                keys.append(call.arguments[index].copied())
            }
            let command = WitnessedCommand(
                name: call.arguments[0].copied(), keys: keys, now: call.now, lateMillis: call.lateMillis,
                way: way)
            witness.willRun(command, on: self)
        }
    }
#endif
