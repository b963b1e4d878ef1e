#define _GNU_SOURCE 1

#include "crash_report.h"

#include <dlfcn.h>
#include <execinfo.h>
#include <fcntl.h>
#include <limits.h>
#include <link.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum { frames_max = 64, message_bytes_max = 1024, stack_bytes = 128 << 10, report_seconds_max = 2 };

static const struct {
    int number;
    const char *name;
} fatal_signals[] = {{SIGSEGV, "SIGSEGV"}, {SIGBUS, "SIGBUS"},   {SIGILL, "SIGILL"}, {SIGTRAP, "SIGTRAP"},
                     {SIGFPE, "SIGFPE"},   {SIGABRT, "SIGABRT"}, {SIGSYS, "SIGSYS"}};
enum { fatal_signal_count = sizeof fatal_signals / sizeof *fatal_signals };

static char program_name[64], build_id[65] = "unknown";
// What has been added to the addresses in the program's file, and where the file begins in memory.
static uintptr_t program_bias;
static void *program_base;

static struct {
    bool exists;
    char path[PATH_MAX], start[32], middle[64], end[8];
} log_target = {.middle = " critical core=- "};

// Set by the first thread that crashes.
static atomic_int crash_signal;
static atomic_bool is_silent;

// Writing

// UTC. gmtime_r takes a lock. Years are counted from March, so that the leap day is the last of a year.
static void format_time(char *text, size_t size) {
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    long days = now.tv_sec / 86400 + 719468, seconds = now.tv_sec % 86400, of_cycle = days % 146097;
    long years = (of_cycle - of_cycle / 1460 + of_cycle / 36524 - of_cycle / 146096) / 365;
    long of_year = of_cycle - (365 * years + years / 4 - years / 100), months = (5 * of_year + 2) / 153;
    snprintf(text, size, "%04ld-%02ld-%02ldT%02ld:%02ld:%02ld.%03ldZ", days / 146097 * 400 + years + (months >= 10),
             (months + 2) % 12 + 1, of_year - (153 * months + 2) / 5 + 1, seconds / 3600, seconds / 60 % 60, seconds % 60,
             now.tv_nsec / 1000000);
}

// -1 if there is no log, or it is the same file as standard error.
static int open_log(void) {
    if (!log_target.exists) return -1;
    int file = log_target.path[0] ? open(log_target.path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644) : STDOUT_FILENO;
    struct stat log, errors;
    if (file < 0 || fstat(file, &log) != 0) return -1;
    return fstat(STDERR_FILENO, &errors) == 0 && log.st_dev == errors.st_dev && log.st_ino == errors.st_ino ? -1 : file;
}

static void write_line(int log, char *message) {
    // No log format has to escape what remains.
    for (char *byte = message; *byte; byte++) {
        if (*byte < ' ' || *byte > '~' || *byte == '"' || *byte == '\\') *byte = '?';
    }
    char time[64], line[message_bytes_max + 256];
    format_time(time, sizeof time);
    snprintf(line, sizeof line, "%s%s%s%s%s\n", log_target.start, time, log_target.middle, message, log_target.end);
    // A failure has nowhere to be reported.
    if (log >= 0) (void)!write(log, line, strlen(line));
    (void)!write(STDERR_FILENO, line, strlen(line));
}

// Symbols

typedef struct {
    const ElfW(Sym) *symbols;
    size_t count;
    const char *names;
} symbol_table;

// Empty if the program is stripped. dladdr knows only exported symbols.
static symbol_table read_symbols(void) {
    symbol_table none = {0};
    struct stat facts;
    int file = open("/proc/self/exe", O_RDONLY | O_CLOEXEC);
    if (file < 0 || fstat(file, &facts) != 0) return none;
    const char *bytes = mmap(NULL, (size_t)facts.st_size, PROT_READ, MAP_PRIVATE, file, 0);
    if (bytes == MAP_FAILED) return none;
    const ElfW(Ehdr) *header = (const void *)bytes;
    const ElfW(Shdr) *sections = (const void *)(bytes + header->e_shoff);
    for (const ElfW(Shdr) *section = sections; section < sections + header->e_shnum; section++) {
        if (section->sh_type != SHT_SYMTAB) continue;
        return (symbol_table){(const void *)(bytes + section->sh_offset), section->sh_size / sizeof(ElfW(Sym)),
                              bytes + sections[section->sh_link].sh_offset};
    }
    return none;
}

static const char *function_at(symbol_table table, uintptr_t address) {
    for (size_t index = 0; index < table.count; index++) {
        const ElfW(Sym) *symbol = &table.symbols[index];
        if (ELF64_ST_TYPE(symbol->st_info) == STT_FUNC && address - symbol->st_value < symbol->st_size) {
            return table.names + symbol->st_name;
        }
    }
    return NULL;
}

// The address in the line is the one in the file, as addr2line takes it.
static void write_frame(int log, symbol_table table, int number, const char *address) {
    Dl_info place = {0};
    bool is_known = dladdr(address, &place) != 0, is_program = is_known && place.dli_fbase == program_base;
    uintptr_t offset = (uintptr_t)address - (is_program ? program_bias : (uintptr_t)place.dli_fbase);
    const char *file = is_program ? "coronet" : is_known ? place.dli_fname : "unknown";
    const char *name = is_program ? function_at(table, offset) : place.dli_sname;
    char message[message_bytes_max];
    snprintf(message, sizeof message, "#%d %s+%#zx%s%s", number, file, (size_t)offset, name ? " " : "", name ? name : "");
    write_line(log, message);
}

// The handler

static void *interrupted_instruction(const ucontext_t *context) {
#if defined(__x86_64__)
    return (void *)context->uc_mcontext.gregs[REG_RIP];
#elif defined(__aarch64__)
    return (void *)context->uc_mcontext.pc;
#else
    return NULL;
#endif
}

static void write_headline(int log, const siginfo_t *cause) {
    const char *name = "";
    for (int index = 0; index < fatal_signal_count; index++) {
        if (fatal_signals[index].number == cause->si_signo) name = fatal_signals[index].name;
    }
    char thread[17] = "", origin[48], message[message_bytes_max];
    prctl(PR_GET_NAME, thread);
    if (cause->si_code > 0) {
        snprintf(origin, sizeof origin, "at address 0x%zx", (size_t)cause->si_addr);
    } else {
        snprintf(origin, sizeof origin, "sent by process %d", cause->si_pid);
    }
    snprintf(message, sizeof message, "%s crashed: %s %s, in thread %s of process %d, build ID %s", program_name, name, origin,
             thread, getpid(), build_id);
    write_line(log, message);
}

// Ends the process by the signal of the crash, so that its parent sees that, and the kernel writes a core dump if it is set to.
static void end_process(int unused) {
    (void)unused;
    int number = atomic_load(&crash_signal);
    sigset_t only;
    sigemptyset(&only);
    sigaddset(&only, number);
    signal(number, SIG_DFL);
    pthread_sigmask(SIG_UNBLOCK, &only, NULL);
    raise(number);
    // The first process of a container cannot be ended by its own signals.
    _exit(128 + number);
}

static void report(int number, siginfo_t *cause, void *context) {
    int none = 0;
    if (!atomic_compare_exchange_strong(&crash_signal, &none, number)) {
        for (;;) pause();
    }
    if (atomic_load(&is_silent)) end_process(number);
    // The log may be a pipe that nobody reads, and the crashed code may hold the dynamic linker's lock.
    signal(SIGALRM, end_process);
    signal(SIGPIPE, SIG_IGN);
    alarm(report_seconds_max);

    // The most important lines come first: a second fault, on a damaged stack, ends the process without the rest.
    int log = open_log();
    write_headline(log, cause);
    symbol_table table = read_symbols();
    void *instruction = interrupted_instruction(context), *frames[frames_max];
    write_frame(log, table, 0, instruction);
    int count = backtrace(frames, frames_max), first = 0;
    while (first < count && frames[first] != instruction) first++;
    if (first == count) first = 0;
    // A return address may lie in the next function already, so the byte before it is looked up.
    for (int index = first + 1; index < count; index++) write_frame(log, table, index - first, (char *)frames[index] - 1);
    end_process(number);
}

// Setting up

void coronet_enable_crash_reports(int is_on) { atomic_store(&is_silent, !is_on); }

static pthread_key_t stack_key;
static bool has_stack_key;

static void release_stack(void *stack) {
    if (sigaltstack(&(stack_t){.ss_flags = SS_DISABLE}, NULL) == 0) munmap(stack, stack_bytes);
}

void coronet_reserve_crash_stack(void) {
    if (!has_stack_key) return;
    // Without it only a stack overflow goes unreported.
    void *stack = mmap(NULL, stack_bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);
    if (stack == MAP_FAILED) return;
    if (sigaltstack(&(stack_t){.ss_sp = stack, .ss_size = stack_bytes}, NULL) != 0 || pthread_setspecific(stack_key, stack) != 0) {
        release_stack(stack);
    }
}

static void read_build_id(const unsigned char *notes, size_t length) {
    for (size_t offset = 0; offset + sizeof(ElfW(Nhdr)) <= length;) {
        const ElfW(Nhdr) *note = (const void *)(notes + offset);
        size_t value = offset + sizeof *note + (note->n_namesz + 3) / 4 * 4;
        offset = value + (note->n_descsz + 3) / 4 * 4;
        if (note->n_type != NT_GNU_BUILD_ID || offset > length || 2 * note->n_descsz >= sizeof build_id) continue;
        for (size_t index = 0; index < note->n_descsz; index++) snprintf(build_id + 2 * index, 3, "%02x", notes[value + index]);
    }
}

// The first object is the program.
static int describe_program(struct dl_phdr_info *program, size_t size, void *unused) {
    (void)size, (void)unused;
    program_bias = program->dlpi_addr;
    for (const ElfW(Phdr) *part = program->dlpi_phdr; part < program->dlpi_phdr + program->dlpi_phnum; part++) {
        if (part->p_type == PT_NOTE) read_build_id((const void *)(program_bias + part->p_vaddr), part->p_memsz);
    }
    return 1;
}

void coronet_report_crashes(const char *program) {
    snprintf(program_name, sizeof program_name, "%s", program);
    dl_iterate_phdr(describe_program, NULL);
    Dl_info place;
    if (dladdr(program_name, &place) != 0) program_base = place.dli_fbase;
    // The first call loads the unwinder, which allocates.
    void *frame;
    backtrace(&frame, 1);
    has_stack_key = pthread_key_create(&stack_key, release_stack) == 0;
    coronet_reserve_crash_stack();

    struct sigaction action = {.sa_sigaction = report, .sa_flags = SA_SIGINFO | SA_ONSTACK};
    sigemptyset(&action.sa_mask);
    for (int index = 0; index < fatal_signal_count; index++) sigaddset(&action.sa_mask, fatal_signals[index].number);
    for (int index = 0; index < fatal_signal_count; index++) sigaction(fatal_signals[index].number, &action, NULL);
}

void coronet_report_crashes_to(const char *path, const char *start, const char *middle, const char *end) {
    // A process that reports no crashes, such as a test, may open many logs at once.
    if (!program_name[0]) return;
    snprintf(log_target.path, sizeof log_target.path, "%s", path);
    snprintf(log_target.start, sizeof log_target.start, "%s", start);
    snprintf(log_target.middle, sizeof log_target.middle, "%s", middle);
    snprintf(log_target.end, sizeof log_target.end, "%s", end);
    log_target.exists = true;
}

__attribute__((noinline)) void coronet_crash(void) {
    // If this fails, the address may not be written either.
    volatile char *forbidden = mmap(NULL, 1, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    *forbidden = 0;
}
