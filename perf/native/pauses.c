// Who waits, and whether anybody could have been served: a client that stores a value every 0.4 ms, and on each processor a thread of the
// highest priority that does nothing but sleep, 0.25 ms at a time. While such a sleeper is late its processor does not run what it should:
// its host has it, or a part of the kernel that cannot be interrupted. Built and run by harness/kinds/pauses.py. Needs the right to set priorities.
//
//     pauses PORT SECONDS KEYS VALUE-SIZE CPU-OF-THE-CLIENT
//
// Prints "wait FROM TO" for answers and "late FROM TO" for sleepers, in nanoseconds, where it took long; at last "asked COUNT".
#define _GNU_SOURCE
#include <errno.h>
#include <pthread.h>
#include <sched.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#include "connected.h"

enum { client_nanos = 400000, sleeper_nanos = 250000, long_wait = 300000, long_sleep = 100000, spells_max = 1 << 18 };

typedef struct {
    long long from, to;
} spell;

typedef struct {
    pthread_t thread;
    int cpu, count;
    spell spells[spells_max];
} sleeper;

static long long ending;

static long long now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec * 1000000000LL + time.tv_nsec;
}

static void sleep_until(long long nanos) {
    struct timespec time = {nanos / 1000000000, nanos % 1000000000};
    // A signal may end it early; nothing else can.
    while (clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &time, NULL) == EINTR) continue;
}

static void run_first(int cpu, int priority) {
    cpu_set_t set;
    CPU_ZERO(&set);
    CPU_SET(cpu, &set);
    struct sched_param parameter = {.sched_priority = priority};
    if (sched_setaffinity(0, sizeof(set), &set) != 0 || sched_setscheduler(0, SCHED_FIFO, &parameter) != 0) {
        perror("setting the priority");
        exit(1);
    }
}

static void *sleep_and_look(void *argument) {
    sleeper *self = argument;
    run_first(self->cpu, 99);
    for (long long time = now(); time < ending;) {
        long long due = time + sleeper_nanos;
        sleep_until(due);
        time = now();
        if (time - due > long_sleep && self->count < spells_max) self->spells[self->count++] = (spell){due, time};
    }
    return NULL;
}

int main(int count, char **words) {
    if (count != 6) return 2;
    int keys = atoi(words[3]), size = atoi(words[4]), asked = 0, cpus = (int)sysconf(_SC_NPROCESSORS_ONLN);
    char *request = malloc((size_t)size + 128), answer[5];
    sleeper *sleepers = calloc((size_t)cpus, sizeof(sleeper));
    // No page of it is looked for while something is measured.
    mlockall(MCL_CURRENT | MCL_FUTURE);
    int server = connected(atoi(words[1]));
    ending = now() + (long long)(atof(words[2]) * 1e9);
    for (int cpu = 0; cpu < cpus; cpu++) {
        sleepers[cpu].cpu = cpu;
        pthread_create(&sleepers[cpu].thread, NULL, sleep_and_look, &sleepers[cpu]);
    }
    run_first(atoi(words[5]), 98);
    for (long long due = now(); due < ending; asked++) {
        int length = sprintf(request, "*3\r\n$3\r\nSET\r\n$16\r\nkey:%012d\r\n$%d\r\n", rand() % keys, size);
        memset(request + length, 'v', (size_t)size);
        memcpy(request + length + size, "\r\n", 2);
        sleep_until(due);
        if (send(server, request, (size_t)(length + size + 2), 0) < 0) return 1;
        if (recv(server, answer, sizeof(answer), MSG_WAITALL) != sizeof(answer) || memcmp(answer, "+OK\r\n", 5) != 0) {
            fprintf(stderr, "a store was not answered with OK\n");
            return 1;
        }
        long long answered = now();
        if (answered - due > long_wait) printf("wait %lld %lld\n", due, answered);
        due = answered > due + client_nanos ? answered : due + client_nanos;
    }
    for (int cpu = 0; cpu < cpus; cpu++) {
        pthread_join(sleepers[cpu].thread, NULL);
        for (int index = 0; index < sleepers[cpu].count; index++)
            printf("late %lld %lld\n", sleepers[cpu].spells[index].from, sleepers[cpu].spells[index].to);
    }
    printf("asked %d\n", asked);
    return 0;
}
