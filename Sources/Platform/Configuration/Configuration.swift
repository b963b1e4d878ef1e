// Configuration: the one list of directives, and what reads and writes it: redis.conf, the command line,
// CONFIG and `--help`. Plain values that any thread may use.
