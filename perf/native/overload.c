// An application with a time-out and a connection pool, for perf/overload. Requests fall due at a fixed rate, whatever the server does.
// Each takes an idle connection or opens a new one. After the time-out, or a wrong reply, that connection is closed.
//
//     overload PORT REQUEST-FILE REPLY-FILE TIMEOUT-MILLISECONDS RATE:SECONDS ...
//
// A rate of 0 keeps eight requests under way. The output has a line for each 100 ms, about the requests that began in it:
// how many were sent, how many were answered in time, and the sum of their latencies in microseconds.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum { LINKS_MAX = 8192, MESSAGE_BYTES_MAX = 1 << 16, BUCKETS_MAX = 6000, BUCKET_MICROS = 100000, CLOSED_LOOP_LINKS = 8, BURST_MAX = 64 };

typedef struct {
    char bytes[MESSAGE_BYTES_MAX];
    size_t length;
} Message;

// Indexed by descriptor.
typedef struct {
    bool is_open, is_busy;
    long began;
    size_t sent, received;
} Link;

typedef struct {
    long sent, in_time, micros;
} Bucket;

static Message request, reply;
static Link links[LINKS_MAX];
static Bucket buckets[BUCKETS_MAX];
static int idle[LINKS_MAX], idle_count, busy_count, highest, poller;
static long origin, timeout;
static struct sockaddr_in server;

static _Noreturn void fail(const char *what) {
    perror(what);
    exit(1);
}

static long now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec * 1000000 + time.tv_nsec / 1000 - origin;
}

static void load(const char *path, Message *message) {
    FILE *file = fopen(path, "rb");
    if (!file) fail(path);
    message->length = fread(message->bytes, 1, sizeof(message->bytes), file);
    errno = EFBIG;
    if (!feof(file)) fail(path);
    fclose(file);
}

static void drop(int descriptor) {
    if (links[descriptor].is_busy) {
        busy_count--;
    } else {
        int index = 0;
        while (idle[index] != descriptor) index++;
        idle[index] = idle[--idle_count];
    }
    links[descriptor] = (Link){0};
    close(descriptor);
}

// -1 if the pool or the host's ports are used up.
static int open_link(void) {
    int descriptor = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0), one = 1;
    if (descriptor < 0) fail("socket");
    setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
    if (descriptor >= LINKS_MAX || (connect(descriptor, (struct sockaddr *)&server, sizeof(server)) != 0 && errno != EINPROGRESS)) {
        close(descriptor);
        return -1;
    }
    struct epoll_event wanted = {.events = EPOLLIN | EPOLLOUT | EPOLLET, .data.fd = descriptor};
    if (epoll_ctl(poller, EPOLL_CTL_ADD, descriptor, &wanted) != 0) fail("epoll_ctl");
    if (descriptor > highest) highest = descriptor;
    return descriptor;
}

static void send_rest(int descriptor) {
    Link *link = &links[descriptor];
    if (!link->is_busy || link->sent == request.length) return;
    ssize_t count = send(descriptor, request.bytes + link->sent, request.length - link->sent, MSG_NOSIGNAL);
    if (count >= 0) link->sent += (size_t)count;
    else if (errno != EAGAIN) drop(descriptor);
}

static void begin_request(void) {
    int descriptor = idle_count > 0 ? idle[--idle_count] : open_link();
    if (descriptor < 0) return;
    links[descriptor] = (Link){.is_open = true, .is_busy = true, .began = now()};
    busy_count++;
    buckets[links[descriptor].began / BUCKET_MICROS].sent++;
    send_rest(descriptor);
}

static void receive(int descriptor) {
    static char bytes[MESSAGE_BYTES_MAX];
    Link *link = &links[descriptor];
    ssize_t count = recv(descriptor, bytes, sizeof(bytes), 0);
    if (count < 0 && errno == EAGAIN) return;
    long waited = now() - link->began;
    if (count <= 0 || !link->is_busy || waited > timeout || link->received + (size_t)count > reply.length ||
        memcmp(bytes, reply.bytes + link->received, (size_t)count) != 0) {
        drop(descriptor);
        return;
    }
    link->received += (size_t)count;
    if (link->received < reply.length) return;
    buckets[link->began / BUCKET_MICROS].in_time++;
    buckets[link->began / BUCKET_MICROS].micros += waited;
    link->is_busy = false;
    busy_count--;
    idle[idle_count++] = descriptor;
}

static void turn(int wait_millis) {
    static long next_sweep;
    struct epoll_event events[256];
    int count = epoll_wait(poller, events, 256, wait_millis);
    for (int index = 0; index < count; index++) {
        int descriptor = events[index].data.fd;
        send_rest(descriptor);
        if (links[descriptor].is_open && (events[index].events & (EPOLLIN | EPOLLERR | EPOLLHUP))) receive(descriptor);
    }
    long time = now();
    if (time < next_sweep) return;
    next_sweep = time + 2000;
    for (int descriptor = 0; descriptor <= highest; descriptor++) {
        if (links[descriptor].is_busy && time - links[descriptor].began > timeout) drop(descriptor);
    }
}

// What this program has not sent by the end of the phase is never sent, and is missing from the counts.
static void offer(double rate, long start, long end) {
    long begun = 0;
    for (long time = now(); time < end; time = now()) {
        long due = rate > 0 ? (long)((double)(time - start) * rate / 1e6) - begun : CLOSED_LOOP_LINKS - busy_count;
        for (long index = 0; index < due && index < BURST_MAX; index++, begun++) begin_request();
        turn(due > BURST_MAX ? 0 : 1);
    }
}

int main(int count, char **words) {
    if (count < 6) {
        fputs("usage: overload PORT REQUEST-FILE REPLY-FILE TIMEOUT-MILLISECONDS RATE:SECONDS ...\n", stderr);
        return 2;
    }
    server = (struct sockaddr_in){
        .sin_family = AF_INET, .sin_port = htons((unsigned short)atoi(words[1])), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    load(words[2], &request);
    load(words[3], &reply);
    timeout = atol(words[4]) * 1000;
    if ((poller = epoll_create1(0)) < 0) fail("epoll_create1");
    origin = now();
    long end = 0;
    for (int index = 5; index < count; index++) {
        char *rest;
        double rate = strtod(words[index], &rest);
        long start = end;
        if (*rest == ':') end += (long)(atof(rest + 1) * 1e6);
        errno = EINVAL;
        if (rate < 0 || end <= start || end > BUCKETS_MAX / 2 * (long)BUCKET_MICROS) fail(words[index]);
        offer(rate, start, end);
    }
    while (busy_count > 0) turn(1);
    for (long index = 0; index < end / BUCKET_MICROS; index++) {
        printf("%ld %ld %ld\n", buckets[index].sent, buckets[index].in_time, buckets[index].micros);
    }
    return 0;
}
