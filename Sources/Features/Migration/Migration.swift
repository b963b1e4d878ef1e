// Migration: sending keys to other nodes.
//
//   MigrationState     one core's part, and all that Node calls
//   Migrate/           the MIGRATE command
//   Slots/             the source's side of a slot migration, on core 0; the machine in ClusterProtocol directs it
//   +Pieces            reads large keys piece by piece on their cores, for both of these and for region links
