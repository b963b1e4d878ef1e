// Tests of MemoryBudget.
