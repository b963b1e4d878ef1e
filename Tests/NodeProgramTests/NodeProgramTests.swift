// Tests of NodeProgram.
