// Sends prepared requests on several connections and reads their replies. Pushes are skipped. harness/commands/driver.py loads it.
#include <errno.h>
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

enum { LINKS_MAX = 256, LINE_BYTES = 200, SILENCE_MILLISECONDS_MAX = 60000 };

// The layouts of Link and Outcome are repeated in driver.py.
typedef struct {
    long descriptor;
    const char *requests;
    long length;
    long replies;
} Link;

typedef struct {
    long values;   // replies and their elements
    long empties;  // those of them that are null, 0 or an empty array
    char error[LINE_BYTES];
} Outcome;

typedef struct {
    long sent;
    long awaited;   // values still to come
    long pushed;    // values left of a push
    long skipping;  // bytes left of a bulk string, with its CRLF
    size_t used;
    char line[LINE_BYTES];
} Progress;

static bool fail(Outcome *outcome, const char *text) {
    snprintf(outcome->error, sizeof(outcome->error), "%s", text);
    return false;
}

static long length_in(const char *line) {
    long number = 0;
    for (const char *digit = line + 1; *digit >= '0' && *digit <= '9'; digit++) number = number * 10 + (*digit - '0');
    return number;
}

static bool take_line(Progress *progress, Outcome *outcome) {
    char kind = progress->line[0];
    if (kind == '-') return fail(outcome, progress->line + 1);
    if (kind == '>' || progress->pushed > 0) {
        if (kind != '>') progress->pushed--;
        if (kind == '>' || kind == '*') progress->pushed += length_in(progress->line);
        if (kind == '$') progress->skipping = length_in(progress->line) + 2;
        return true;
    }
    if (progress->awaited == 0) return fail(outcome, "more replies than requests");
    progress->awaited--;
    outcome->values++;
    outcome->empties += kind == '_';
    if (kind == '+' || kind == '_' || kind == ',') return true;
    if (kind == '~') kind = '*';
    if (kind != '$' && kind != '*' && kind != ':' && kind != '%') return fail(outcome, "a reply has an unexpected type");
    char first = progress->line[1];
    if (kind == ':') {
        outcome->empties += first == '0';
    } else if (first == '-' || (kind == '*' && first == '0')) {
        outcome->empties++;
    } else {
        long number = length_in(progress->line);
        if (kind == '%') progress->awaited += 2 * number;
        if (kind == '*') progress->awaited += number;
        if (kind == '$') progress->skipping = number + 2;
    }
    return true;
}

static bool receive(const Link *link, Progress *progress, Outcome *outcome) {
    static char bytes[1 << 18];
    long count = recv((int)link->descriptor, bytes, sizeof(bytes), MSG_DONTWAIT);
    if (count < 0) return errno == EAGAIN || errno == EINTR || fail(outcome, strerror(errno));
    if (count == 0) return fail(outcome, "the server closed the connection");
    for (long at = 0; at < count;) {
        if (progress->skipping > 0) {
            long step = progress->skipping < count - at ? progress->skipping : count - at;
            progress->skipping -= step;
            at += step;
            continue;
        }
        char byte = bytes[at++];
        if (byte == '\n') {
            progress->line[progress->used] = 0;
            progress->used = 0;
            if (!take_line(progress, outcome)) return false;
        } else if (byte != '\r' && progress->used < LINE_BYTES - 1) {
            progress->line[progress->used++] = byte;
        }
    }
    return true;
}

static bool transmit(const Link *link, Progress *progress, Outcome *outcome) {
    if (progress->sent == link->length) return true;
    size_t left = (size_t)(link->length - progress->sent);
    long count = send((int)link->descriptor, link->requests + progress->sent, left, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (count < 0) return errno == EAGAIN || errno == EINTR || fail(outcome, strerror(errno));
    progress->sent += count;
    return true;
}

// Sends in the order of the links. Returns false at the first error reply, also one inside an array.
bool exchange(const Link *links, long count, Outcome *outcome) {
    static Progress progress[LINKS_MAX];
    struct pollfd polled[LINKS_MAX];
    *outcome = (Outcome){0};
    if (count > LINKS_MAX) return fail(outcome, "too many connections");
    for (long index = 0; index < count; index++) progress[index] = (Progress){.awaited = links[index].replies};
    // A link that only listens is emptied of the pushes of the last round.
    for (long index = 0; index < count; index++) {
        if (!links[index].length && !links[index].replies && !receive(&links[index], &progress[index], outcome)) return false;
    }
    for (;;) {
        bool is_done = true;
        for (long index = 0; index < count; index++) {
            Progress *own = &progress[index];
            if (!transmit(&links[index], own, outcome)) return false;
            bool reads = own->awaited || own->pushed || own->skipping || own->used;
            short events = (own->sent < links[index].length ? POLLOUT : 0) | (reads ? POLLIN : 0);
            polled[index] = (struct pollfd){.fd = events ? (int)links[index].descriptor : -1, .events = events};
            is_done = is_done && !events;
        }
        if (is_done) return true;
        int ready = poll(polled, (nfds_t)count, SILENCE_MILLISECONDS_MAX);
        if (ready <= 0) return fail(outcome, ready ? strerror(errno) : "no reply in time");
        for (long index = 0; index < count; index++) {
            if (polled[index].revents & ~POLLOUT && !receive(&links[index], &progress[index], outcome)) return false;
        }
    }
}
