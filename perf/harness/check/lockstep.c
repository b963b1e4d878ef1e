// Preloaded into a node, so that it does the same work in every run, however slow or busy the machine is.
//
// - The cores take turns in a fixed order. One runs until it would wait for the kernel, and then the next one runs.
// - The clocks stand still, and random numbers repeat.
// - When no core has work, core 0 replies on the socket $LOCKSTEP_SOCKET and reads the next order from it. An order
//   advances the clocks, says which core gets new connections, and may have callgrind write a profile.
//
// The node's ring, sockets and files are real. Callgrind counts the cores' instructions between their waits.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <liburing.h>
#include <linux/filter.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <semaphore.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
#include <valgrind/callgrind.h>

enum { cores_max = 64, listeners_max = 256, turns_per_order_max = 100000, spinning_reads = 100000, enter_absolute_timer = 1 << 5 };
static const int64_t second = 1000000000, wall_clock_offset = 1700000000 * second, never = INT64_MAX;

struct order {
    int64_t nanos;
    int64_t accepting_core;
    int64_t writes_profile;
};

static _Atomic int64_t now = 1000 * second;
// The node's system calls that this file has taken over, and that callgrind therefore does not see. Each reply names their number.
static _Atomic int64_t hidden_calls;
static _Atomic uint64_t random_state;
static int core_count, orders, batons[cores_max][2], listeners[listeners_max], listener_count;
// Only the core that holds the baton uses these.
static int idle_looks, turns;

static __thread int core = -1, clock_reads;
static __thread struct io_uring_cq completions;

static long (*real_syscall)(long, ...);
static int (*real_sem_wait)(sem_t *);
static int (*real_mmap)(int, struct io_uring_params *, struct io_uring *);

// Not a constructor alone: those of other libraries may call in first.
__attribute__((constructor)) static void start(void) {
    if (real_syscall) return;
    real_syscall = dlsym(RTLD_NEXT, "syscall");
    real_sem_wait = dlsym(RTLD_NEXT, "sem_wait");
    real_mmap = dlsym(RTLD_NEXT, "io_uring_queue_mmap");
    const char *count = getenv("LOCKSTEP_CORES"), *socket = getenv("LOCKSTEP_SOCKET"), *seed = getenv("LOCKSTEP_SEED");
    if (!count || !socket || !seed) abort();
    core_count = atoi(count);
    orders = atoi(socket);
    random_state = (uint64_t)atoi(seed);
    if (core_count < 1 || core_count > cores_max) abort();
    for (int index = 0; index < core_count; index++)
        if (pipe(batons[index]) != 0) abort();
}

static void transfer(long call, int file, void *bytes, long count) {
    long result;
    do result = real_syscall(call, file, bytes, count);
    while (result < 0 && errno == EINTR);
    // The harness has gone.
    if (result != count) _exit(1);
}

// MARK: New connections

int listen(int file, int backlog) {
    int is_shared = 0;
    socklen_t size = sizeof is_shared;
    getsockopt(file, SOL_SOCKET, SO_REUSEPORT, &is_shared, &size);
    if (is_shared && listener_count < listeners_max) listeners[listener_count++] = file;
    // BBR paces what is sent by the real clock, and so does the tuning of the receive window. Accepted sockets inherit these.
    setsockopt(file, IPPROTO_TCP, TCP_CONGESTION, "reno", 4);
    setsockopt(file, SOL_SOCKET, SO_RCVBUF, &(int){1 << 20}, sizeof(int));
    return (int)real_syscall(SYS_listen, file, backlog);
}

// The kernel would choose one of a port's sockets by the client's port, which is random. The cores listen in their order.
static void accept_on(int64_t index) {
    static int64_t present = -1;
    if (index == present) return;
    present = index;
    struct sock_filter choice = BPF_STMT(BPF_RET | BPF_K, (uint32_t)index);
    struct sock_fprog program = {1, &choice};
    // The node may have closed some of these sockets. The harness checks where its connections arrive.
    for (int listener = 0; listener < listener_count; listener++)
        real_syscall(SYS_setsockopt, listeners[listener], SOL_SOCKET, SO_ATTACH_REUSEPORT_CBPF, &program, sizeof program);
}

// MARK: Taking turns

static void await_order(void) {
    int64_t reply = hidden_calls;
    struct order order;
    transfer(SYS_write, orders, &reply, sizeof reply);
    transfer(SYS_read, orders, &order, sizeof order);
    now += order.nanos;
    accept_on(order.accepting_core);
    if (order.writes_profile) {
        // The first time, this also turns counting off for all threads. Each core turns it on when it leaves its wait.
        CALLGRIND_START_INSTRUMENTATION;
        CALLGRIND_DUMP_STATS;
    }
    idle_looks = turns = 0;
}

// Whether the calling thread is a core. A core that asks for the first time waits for the baton.
static bool join(void) {
    if (core >= 0) return true;
    char name[16] = {0}, baton;
    if (prctl(PR_GET_NAME, name) != 0 || strncmp(name, "core-", 5) != 0) return false;
    core = atoi(name + 5);
    if (core >= core_count) abort();
    if (core > 0) transfer(SYS_read, batons[core][0], &baton, 1);
    return true;
}

// Lets the other cores run until `has_news` holds or the deadline has come. Returns which.
static bool wait_for(bool (*has_news)(void *), void *argument, int64_t deadline) {
    clock_reads = 0;
    for (;;) {
        char baton = 0;
        if (core_count > 1) {
            transfer(SYS_write, batons[(core + 1) % core_count][1], &baton, 1);
            transfer(SYS_read, batons[core][0], &baton, 1);
        }
        if (core == 0 && (idle_looks >= core_count || turns >= turns_per_order_max)) await_order();
        bool is_news = has_news(argument);
        if (is_news || now >= deadline) {
            idle_looks = 0;
            turns++;
            return is_news;
        }
        idle_looks++;
    }
}

static int64_t nanos_of(int64_t seconds, int64_t nanos) { return seconds * second + nanos; }

// MARK: io_uring

int io_uring_queue_mmap(int file, struct io_uring_params *parameters, struct io_uring *ring) {
    int result = real_mmap(file, parameters, ring);
    completions = ring->cq;
    return result;
}

struct ring {
    unsigned file, flags;
};

static int enter_without_waiting(const struct ring *ring, unsigned submit) {
    long result = real_syscall(SYS_io_uring_enter, ring->file, submit, 0, ring->flags, NULL, 0L);
    return result < 0 ? -errno : (int)result;
}

static bool has_completions(void *ring) {
    enter_without_waiting(ring, 0);
    return io_uring_smp_load_acquire(completions.ktail) != *completions.khead;
}

static int enter(unsigned file, unsigned submit, unsigned wait, unsigned flags, const struct io_uring_getevents_arg *argument) {
    int64_t deadline = wait == 0 ? 0 : never;
    if (wait > 0 && flags & IORING_ENTER_EXT_ARG && argument->ts) {
        const struct __kernel_timespec *time = (const struct __kernel_timespec *)(uintptr_t)argument->ts;
        deadline = nanos_of(time->tv_sec, time->tv_nsec) + (flags & enter_absolute_timer ? 0 : now);
    }
    struct ring ring = {file, flags & ~(IORING_ENTER_EXT_ARG | enter_absolute_timer)};
    int submitted = enter_without_waiting(&ring, submit);
    if (submitted < 0 || !(flags & IORING_ENTER_GETEVENTS)) return submitted;
    // While it starts, a core tries a wait that has long ended. It may not hold the baton yet, since it waits for the others next.
    bool is_probe = wait > 0 && deadline < second;
    bool is_news = !is_probe && join() && wait_for(has_completions, &ring, deadline);
    return submitted > 0 || is_news || wait == 0 ? submitted : -ETIME;
}

// By its symbol alone, because the type of its fifth parameter depends on the version of liburing.
int enter2(unsigned file, unsigned submit, unsigned wait, unsigned flags, void *argument) __asm__("io_uring_enter2");
int enter2(unsigned file, unsigned submit, unsigned wait, unsigned flags, void *argument) {
    CALLGRIND_TOGGLE_COLLECT;
    hidden_calls++;
    int result = enter(file, submit, wait, flags, argument);
    CALLGRIND_TOGGLE_COLLECT;
    return result;
}

// MARK: epoll

struct poll {
    int file, count_max, count;
    struct epoll_event *events;
};

static bool has_events(void *argument) {
    struct poll *poll = argument;
    poll->count = (int)real_syscall(SYS_epoll_pwait, poll->file, poll->events, poll->count_max, 0, NULL, 0L);
    return poll->count != 0;
}

static int wait_for_events(int file, struct epoll_event *events, int count_max, int64_t nanos) {
    struct poll poll = {file, count_max, 0, events};
    CALLGRIND_TOGGLE_COLLECT;
    hidden_calls++;
    wait_for(has_events, &poll, nanos < 0 ? never : now + nanos);
    CALLGRIND_TOGGLE_COLLECT;
    return poll.count;
}

int epoll_wait(int file, struct epoll_event *events, int count_max, int millis) {
    if (join()) return wait_for_events(file, events, count_max, millis * (second / 1000));
    return (int)real_syscall(SYS_epoll_pwait, file, events, count_max, millis, NULL, 0L);
}

// MARK: A core that waits for another

static bool is_signalled(void *semaphore) { return sem_trywait(semaphore) == 0; }

static int wait_for_signal(sem_t *semaphore, int64_t deadline) {
    CALLGRIND_TOGGLE_COLLECT;
    hidden_calls++;
    bool is_news = wait_for(is_signalled, semaphore, deadline);
    CALLGRIND_TOGGLE_COLLECT;
    errno = ETIMEDOUT;
    return is_news ? 0 : -1;
}

int sem_wait(sem_t *semaphore) { return core < 0 ? real_sem_wait(semaphore) : wait_for_signal(semaphore, never); }

int sem_timedwait(sem_t *restrict semaphore, const struct timespec *restrict end) {
    int64_t deadline = nanos_of(end->tv_sec, end->tv_nsec) - wall_clock_offset;
    if (core >= 0) return wait_for_signal(semaphore, deadline);
    struct timespec time;
    real_syscall(SYS_clock_gettime, CLOCK_MONOTONIC, &time);
    int64_t real = nanos_of(time.tv_sec, time.tv_nsec) + deadline - now;
    return sem_clockwait(semaphore, CLOCK_MONOTONIC, &(struct timespec){real / second, real % second});
}

// MARK: Clocks and random numbers

int clock_gettime(clockid_t clock, struct timespec *time) {
    // The node spins on the clock once, to learn the rate of the CPU's cycle counter, by which it ends its time slices.
    // A second that it takes for 5 ms makes the slices so long that valgrind's slowness does not end them.
    if (++clock_reads == spinning_reads) {
        sleep(1);
        now += second / 200;
        clock_reads = 0;
    }
    bool is_processor = clock == CLOCK_THREAD_CPUTIME_ID || clock == CLOCK_PROCESS_CPUTIME_ID;
    // The kernel alone knows these clocks, so reading one counts as a system call.
    if (is_processor) hidden_calls++;
    int64_t nanos = is_processor ? 0 : now + (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE ? wall_clock_offset : 0);
    *time = (struct timespec){nanos / second, nanos % second};
    return 0;
}

// The main thread looks after the heap whenever this times out, which would be by the real clock.
int sigtimedwait(const sigset_t *restrict signals, siginfo_t *restrict info, const struct timespec *restrict timeout) {
    (void)timeout;
    return (int)real_syscall(SYS_rt_sigtimedwait, signals, info, NULL, (long)_NSIG / 8);
}

static long fill_randomly(unsigned char *bytes, long count) {
    // SplitMix64 (Steele, Lea and Flood, 2014).
    for (long index = 0; index < count; index++) {
        uint64_t word = random_state += 0x9e3779b97f4a7c15;
        word = (word ^ word >> 30) * 0xbf58476d1ce4e5b9;
        bytes[index] = (unsigned char)((word ^ word >> 27) * 0x94d049bb133111eb >> 56);
    }
    return count;
}

long syscall(long number, ...) {
    start();
    va_list list;
    long words[6];
    va_start(list, number);
    for (int index = 0; index < 6; index++) words[index] = va_arg(list, long);
    va_end(list);
    if (number == SYS_epoll_pwait2 && join()) {
        const struct timespec *time = (const struct timespec *)words[3];
        return wait_for_events((int)words[0], (struct epoll_event *)words[1], (int)words[2], nanos_of(time->tv_sec, time->tv_nsec));
    }
    hidden_calls++;
    if (number == SYS_getrandom) return fill_randomly((unsigned char *)words[0], words[1]);
    return real_syscall(number, words[0], words[1], words[2], words[3], words[4], words[5]);
}
