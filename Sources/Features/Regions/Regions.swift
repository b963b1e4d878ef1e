// Regions: links between regions, and which region is active. How merged keys are stamped and merged is in Commands/Merging.
//
//   RegionState       one core's part, and all that Node calls
//   RegionView        a core's copy of the role and of the links' claims, which is all that a write is checked against
//   RoleCoordinator   on the first core: changes the view, one change at a time, and keeps the role file
//   RegionContext     what the cores share: the directives, and the status for INFO
//   RegionRole        roles, and the greeting in which regions exchange them
//   TombstonePurge    the walk that removes old tombstones of merged keys
//   Deliveries        how far the regions have each other's writes, and so which tombstones must stay
//   Links/            on the first core: sends the journal and full syncs to the other regions
