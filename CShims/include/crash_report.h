// What a crashing process writes before it ends. In C because a signal handler may not allocate.
#pragma once

// From now on a fatal signal is reported on standard error and ends the process at once. This replaces the Swift runtime's
// backtracer, which keeps the process and its sockets for half a minute. `program` is its name and version.
void coronet_report_crashes(const char *program);

// Reports go to a log too: a file, or standard output if `path` is empty. A line is `start`, the time, `middle`, the message, `end`.
void coronet_report_crashes_to(const char *path, const char *start, const char *middle, const char *end);

// Without reports a crash still ends the process at once, by its signal.
void coronet_enable_crash_reports(int is_on);

// Gives the calling thread a stack for the report, which it needs if its own has overflowed. It is freed when the thread ends.
void coronet_reserve_crash_stack(void);

// Writes to memory that may not be written.
void coronet_crash(void);
