// The floor for several cores: the least that a server pays if each key belongs to one core. It stores strings, and has no expiry,
// limits, atomicity or persistence. It trusts its clients, and listens on loopback only. See scenarios/second-core.toml.
//
//   hop_floor PORT CORES
//
// Each request becomes jobs on single keys. The jobs of one turn are a wave, with a batch for each core. An owner answers a batch
// in order, so the origin builds the replies by walking one list of pieces, once all batches are back.
#define _GNU_SOURCE
#include <errno.h>
#include <liburing.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

enum { CORES_MAX = 32, CLIENTS_MAX = 1024, WORDS_MAX = 64, WAVES = 64, BUCKETS = 1 << 16, BUFFERS = 128, BUFFER_BYTES = 1 << 15 };
enum { LINE_BYTES = 64, PREFETCH_JOBS = 6 };

typedef enum { ACCEPTED, RECEIVED, SENT, WOKEN } Event;
typedef enum { READ, WRITE, REMOVE, PROBE } Verb;
// What a piece adds to a client's replies. The first two each take the next answer of a core.
typedef enum { ANSWER, TERM, SUM, ARRAY, OKAY, TEXT } Part;

typedef struct { char *bytes; size_t count, capacity; } Bytes;
typedef struct { const char *bytes; size_t count; } Word;
typedef struct Entry { struct Entry *next; uint32_t hash, key_bytes, value_bytes; char bytes[]; } Entry;
typedef struct { uint32_t hash, start, key_bytes, value_bytes; Verb verb; } Job;
typedef struct { uint16_t client; uint8_t part, core; uint32_t number; } Piece;

// The origin sets `is_posted`, and the owner clears it when it has answered. `sizes` has the length of each answer.
typedef struct Batch {
    _Alignas(LINE_BYTES) Bytes jobs, input, answers, sizes;
    struct Batch *next;
    int origin;
    atomic_bool is_posted;
} Batch;
typedef struct { Batch to[CORES_MAX]; Bytes pieces, texts; } Wave;
typedef struct { Bytes query, replies, sending; bool is_listed, has_left; uint64_t last_wave; } Client;

// Other cores touch only the first cache line, and the batches that are posted to them.
typedef struct {
    _Alignas(LINE_BYTES) _Atomic(Batch *) inbox;
    atomic_bool is_asleep;
    int doorbell;
    _Alignas(LINE_BYTES) struct io_uring ring;
    struct io_uring_buf_ring *buffer_ring;
    int id, listed[CLIENTS_MAX], listed_count;
    // Waves are numbered. Those from `oldest` up to `open` are in flight, and `open` takes this turn's requests.
    uint64_t oldest, open;
    Wave *waves[WAVES], pool[WAVES];
    // A stack, so that the wave that is taken next is the one most likely to be in the CPU's cache.
    Wave *spares[WAVES];
    int spare_count;
    Client clients[CLIENTS_MAX];
    Entry *buckets[BUCKETS];
    char buffers[BUFFERS][BUFFER_BYTES];
} Core;

static Core cores[CORES_MAX];
static int core_count, port;

static void require(bool holds, const char *what) {
    if (holds) return;
    fprintf(stderr, "hop_floor: cannot %s\n", what);
    exit(1);
}

static inline void *extend(Bytes *to, size_t count) {
    if (!to->bytes || to->count + count > to->capacity) {
        to->capacity = 2 * (to->count + count) + LINE_BYTES;
        to->bytes = realloc(to->bytes, to->capacity);
        require(to->bytes, "allocate");
    }
    to->count += count;
    return to->bytes + to->count - count;
}

static inline void append(Bytes *to, const void *bytes, size_t count) { memcpy(extend(to, count), bytes, count); }

static inline void append_header(Bytes *to, char kind, size_t number) {
    char text[24], *end = text + sizeof(text), *at = end;
    *--at = '\n';
    *--at = '\r';
    do *--at = (char)('0' + number % 10);
    while (number /= 10);
    *--at = kind;
    append(to, at, (size_t)(end - at));
}

static inline void append_bulk(Bytes *to, const char *bytes, size_t count) {
    append_header(to, '$', count);
    append(to, bytes, count);
    append(to, "\r\n", 2);
}

// The owner of a key.

static inline void run_job(Core *core, Batch *batch, const Job *job) {
    const char *key = batch->input.bytes + job->start;
    Entry **link = &core->buckets[job->hash % BUCKETS], *entry;
    while ((entry = *link) && (entry->hash != job->hash || entry->key_bytes != job->key_bytes || memcmp(entry->bytes, key, job->key_bytes)))
        link = &entry->next;
    if (job->verb == WRITE) {
        Entry *next = entry ? entry->next : NULL;
        if (!entry || entry->value_bytes != job->value_bytes) entry = realloc(entry, sizeof(Entry) + job->key_bytes + job->value_bytes);
        require(entry, "allocate");
        *entry = (Entry){next, job->hash, job->key_bytes, job->value_bytes};
        memcpy(entry->bytes, key, job->key_bytes + job->value_bytes);
        *link = entry;
        return;
    }
    // A term of a sum has no bytes: its size is its value.
    uint32_t size = entry != NULL;
    if (job->verb == READ) {
        size_t before = batch->answers.count;
        if (entry) append_bulk(&batch->answers, entry->bytes + entry->key_bytes, entry->value_bytes);
        else append(&batch->answers, "$-1\r\n", 5);
        size = (uint32_t)(batch->answers.count - before);
    } else if (job->verb == REMOVE && entry) {
        *link = entry->next;
        free(entry);
    }
    append(&batch->sizes, &size, sizeof(size));
}

static void run_batch(Core *core, Batch *batch) {
    const Job *jobs = (const Job *)batch->jobs.bytes;
    for (size_t index = 0, count = batch->jobs.count / sizeof(Job); index < count; index++) {
        if (index + 2 * PREFETCH_JOBS < count) __builtin_prefetch(&core->buckets[jobs[index + 2 * PREFETCH_JOBS].hash % BUCKETS]);
        if (index + PREFETCH_JOBS < count) __builtin_prefetch(core->buckets[jobs[index + PREFETCH_JOBS].hash % BUCKETS]);
        run_job(core, batch, &jobs[index]);
    }
}

// Between cores. A core sets `is_asleep` before its last look for work, and others look at that after they have left some.

static void wake(Core *core) {
    if (core->is_asleep && atomic_exchange(&core->is_asleep, false)) eventfd_write(core->doorbell, 1);
}

static void post(Core *owner, Batch *batch) {
    batch->is_posted = true;
    batch->next = owner->inbox;
    while (!atomic_compare_exchange_weak(&owner->inbox, &batch->next, batch)) {}
    wake(owner);
}

static void serve_inbox(Core *core) {
    // The inbox is a stack, and batches must run in the order in which they were posted.
    Batch *oldest = NULL, *next;
    for (Batch *batch = core->inbox ? atomic_exchange(&core->inbox, NULL) : NULL; batch; batch = next) {
        next = batch->next;
        batch->next = oldest;
        oldest = batch;
    }
    for (Batch *batch = oldest; batch; batch = next) {
        Core *origin = &cores[batch->origin];
        next = batch->next;
        run_batch(core, batch);
        batch->is_posted = false;
        wake(origin);
    }
}

// The origin of a request.

static inline void add_piece(Wave *wave, int client, Part part, int owner, size_t number) {
    Piece piece = {(uint16_t)client, (uint8_t)part, (uint8_t)owner, (uint32_t)number};
    append(&wave->pieces, &piece, sizeof(piece));
}

// The value of a WRITE is the word after its key.
static inline void add_job(Wave *wave, int client, Verb verb, const Word *key) {
    uint64_t hash = 0;
    for (size_t index = 0; index < key->count; index++) hash = (hash + (uint8_t)key->bytes[index]) * 0x9E3779B97F4A7C15;
    int owner = (int)((hash >> 48) * (uint64_t)core_count >> 16);
    Batch *batch = &wave->to[owner];
    uint32_t value_bytes = verb == WRITE ? (uint32_t)key[1].count : 0;
    Job job = {(uint32_t)(hash >> 32), (uint32_t)batch->input.count, (uint32_t)key->count, value_bytes, verb};
    append(&batch->jobs, &job, sizeof(job));
    append(&batch->input, key->bytes, key->count);
    if (verb == WRITE) append(&batch->input, key[1].bytes, key[1].count);
    else add_piece(wave, client, verb == READ ? ANSWER : TERM, owner, 0);
}

static inline bool is(Word word, const char *name) { return word.count == strlen(name) && !memcmp(word.bytes, name, strlen(name)); }

static void add_request(Wave *wave, int client, const Word *words, size_t count) {
    Word name = words[0];
    if (is(name, "GET") || is(name, "MGET")) {
        if (is(name, "MGET")) add_piece(wave, client, ARRAY, 0, count - 1);
        for (size_t index = 1; index < count; index++) add_job(wave, client, READ, &words[index]);
    } else if (is(name, "SET") || is(name, "MSET")) {
        // The options of SET are ignored.
        size_t end = is(name, "SET") && count > 3 ? 3 : count;
        for (size_t index = 1; index + 1 < end; index += 2) add_job(wave, client, WRITE, &words[index]);
        add_piece(wave, client, OKAY, 0, 0);
    } else if (is(name, "UNLINK") || is(name, "EXISTS")) {
        for (size_t index = 1; index < count; index++) add_job(wave, client, is(name, "UNLINK") ? REMOVE : PROBE, &words[index]);
        add_piece(wave, client, SUM, 0, 0);
    } else {
        size_t before = wave->texts.count;
        if (is(name, "ECHO") && count == 2) append_bulk(&wave->texts, words[1].bytes, words[1].count);
        else if (is(name, "PING")) append(&wave->texts, "+PONG\r\n", 7);
        else append(&wave->texts, "-ERR unknown command\r\n", 22);
        add_piece(wave, client, TEXT, 0, wave->texts.count - before);
    }
}

// Reads a line such as "$5\r\n". The position that it returns is beyond `size` if the line is incomplete.
static inline size_t read_header(const char *bytes, size_t at, size_t size, size_t *number) {
    for (*number = 0, at++; at < size && bytes[at] != '\r'; at++) *number = *number * 10 + (size_t)(bytes[at] - '0');
    return at + 2;
}

// Returns how many bytes were whole requests.
static size_t parse(Wave *wave, int client, const char *bytes, size_t size) {
    Word words[WORDS_MAX];
    for (size_t taken = 0;;) {
        size_t count, at = read_header(bytes, taken, size, &count);
        if (at > size) return taken;
        require(count >= 1 && count <= WORDS_MAX, "take a request with so many words");
        for (size_t index = 0; index < count; index++) {
            at = read_header(bytes, at, size, &words[index].count);
            if (at + words[index].count + 2 > size) return taken;
            words[index].bytes = bytes + at;
            at += words[index].count + 2;
        }
        add_request(wave, client, words, count);
        taken = at;
    }
}

// With all waves in flight, the open one goes on growing until the oldest is back.
static void launch(Core *core) {
    Wave *wave = core->waves[core->open % WAVES];
    if (!wave->pieces.count || core->open - core->oldest == WAVES - 1) return;
    for (int owner = 0; owner < core_count; owner++) {
        if (owner == core->id || !wave->to[owner].jobs.count) continue;
        wave->to[owner].origin = core->id;
        post(&cores[owner], &wave->to[owner]);
    }
    run_batch(core, &wave->to[core->id]);
    core->waves[++core->open % WAVES] = core->spares[--core->spare_count];
}

static bool is_oldest_back(const Core *core) {
    for (int owner = 0; owner < core_count; owner++) {
        if (core->waves[core->oldest % WAVES]->to[owner].is_posted) return false;
    }
    return core->oldest < core->open;
}

static inline void list(Core *core, int client) {
    if (!core->clients[client].is_listed) core->listed[core->listed_count++] = client;
    core->clients[client].is_listed = true;
}

static void reply(Core *core, Wave *wave) {
    size_t answers[CORES_MAX] = {0}, starts[CORES_MAX] = {0}, text = 0, sum = 0;
    for (size_t index = 0; index < wave->pieces.count / sizeof(Piece); index++) {
        Piece piece = ((const Piece *)wave->pieces.bytes)[index];
        const Batch *batch = &wave->to[piece.core];
        Bytes *replies = &core->clients[piece.client].replies;
        size_t size = piece.part <= TERM ? ((const uint32_t *)batch->sizes.bytes)[answers[piece.core]++] : piece.number;
        list(core, piece.client);
        switch ((Part)piece.part) {
        case ANSWER: append(replies, batch->answers.bytes + starts[piece.core], size); starts[piece.core] += size; break;
        case TERM: sum += size; break;
        case SUM: append_header(replies, ':', sum); sum = 0; break;
        case ARRAY: append_header(replies, '*', size); break;
        case OKAY: append(replies, "+OK\r\n", 5); break;
        case TEXT: append(replies, wave->texts.bytes + text, size); text += size; break;
        }
    }
    for (Batch *batch = wave->to; batch < wave->to + core_count; batch++)
        batch->jobs.count = batch->input.count = batch->answers.count = batch->sizes.count = 0;
    wave->pieces.count = wave->texts.count = 0;
    core->spares[core->spare_count++] = wave;
}

// The ring.

static void submit(Core *core, Event event, int descriptor) {
    struct io_uring_sqe *entry = io_uring_get_sqe(&core->ring);
    require(entry, "submit");
    if (event == ACCEPTED) {
        io_uring_prep_multishot_accept(entry, descriptor, NULL, NULL, 0);
    } else if (event == WOKEN) {
        io_uring_prep_poll_multishot(entry, descriptor, POLLIN);
    } else if (event == SENT) {
        const Bytes *sending = &core->clients[descriptor].sending;
        io_uring_prep_send(entry, descriptor, sending->bytes, sending->count, MSG_WAITALL | MSG_NOSIGNAL);
    } else {
        io_uring_prep_recv_multishot(entry, descriptor, NULL, 0, 0);
        entry->flags |= IOSQE_BUFFER_SELECT;
        entry->buf_group = 0;
    }
    entry->user_data = (uint64_t)descriptor << 2 | event;
}

static void offer_buffer(Core *core, unsigned id) {
    io_uring_buf_ring_add(core->buffer_ring, core->buffers[id], BUFFER_BYTES, (unsigned short)id, BUFFERS - 1, 0);
    io_uring_buf_ring_advance(core->buffer_ring, 1);
}

static void receive(Core *core, int descriptor, const char *bytes, size_t size) {
    Wave *wave = core->waves[core->open % WAVES];
    Bytes *query = &core->clients[descriptor].query;
    size_t pieces = wave->pieces.count;
    if (query->count) {
        append(query, bytes, size);
        size_t taken = parse(wave, descriptor, query->bytes, query->count);
        memmove(query->bytes, query->bytes + taken, query->count -= taken);
    } else {
        size_t taken = parse(wave, descriptor, bytes, size);
        append(query, bytes + taken, size - taken);
    }
    if (wave->pieces.count > pieces) core->clients[descriptor].last_wave = core->open + 1;
}

static void complete(Core *core, const struct io_uring_cqe *done) {
    Event event = done->user_data & 3;
    int descriptor = (int)(done->user_data >> 2);
    if (event == SENT) {
        core->clients[descriptor].sending.count = 0;
        list(core, descriptor);
        return;
    }
    if (event == ACCEPTED) {
        require(done->res >= 0 && done->res < CLIENTS_MAX, "accept a client");
        submit(core, RECEIVED, done->res);
    } else if (event == RECEIVED && done->res > 0) {
        receive(core, descriptor, core->buffers[done->flags >> IORING_CQE_BUFFER_SHIFT], (size_t)done->res);
        offer_buffer(core, done->flags >> IORING_CQE_BUFFER_SHIFT);
    } else if (event == RECEIVED && done->res != -ENOBUFS) {
        core->clients[descriptor].has_left = true;
        list(core, descriptor);
        return;
    }
    if (!(done->flags & IORING_CQE_F_MORE)) submit(core, event, descriptor);
}

static void send_replies(Core *core) {
    while (core->listed_count) {
        int descriptor = core->listed[--core->listed_count];
        Client *client = &core->clients[descriptor];
        client->is_listed = false;
        if (client->sending.count) continue;
        if (client->replies.count) {
            Bytes empty = client->sending;
            client->sending = client->replies;
            client->replies = empty;
            submit(core, SENT, descriptor);
        } else if (client->has_left && client->last_wave <= core->oldest) {
            // Only now, or the next client with this descriptor would get the replies that were still to come.
            client->has_left = false;
            client->query.count = 0;
            close(descriptor);
        }
    }
}

static void open_core(Core *core) {
    cpu_set_t cpus;
    CPU_ZERO(&cpus);
    CPU_SET(core->id % sysconf(_SC_NPROCESSORS_ONLN), &cpus);
    sched_setaffinity(0, sizeof(cpus), &cpus);
    int listener = socket(AF_INET, SOCK_STREAM, 0), one = 1;
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    require(listener >= 0, "open a socket");
    setsockopt(listener, SOL_SOCKET, SO_REUSEPORT, &one, sizeof(one));
    setsockopt(listener, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
    require(!bind(listener, (struct sockaddr *)&address, sizeof(address)) && !listen(listener, CLIENTS_MAX), "listen");
    unsigned flags = IORING_SETUP_SINGLE_ISSUER | IORING_SETUP_DEFER_TASKRUN;
    require(!io_uring_queue_init(4 * CLIENTS_MAX, &core->ring, flags), "set up io_uring, which needs Linux 6.1");
    size_t page = (size_t)sysconf(_SC_PAGESIZE);
    core->buffer_ring = aligned_alloc(page, page);
    require(core->buffer_ring, "allocate");
    memset(core->buffer_ring, 0, page);
    struct io_uring_buf_reg registration = {.ring_addr = (uintptr_t)core->buffer_ring, .ring_entries = BUFFERS};
    require(!io_uring_register_buf_ring(&core->ring, &registration, 0), "register buffers");
    for (unsigned id = 0; id < BUFFERS; id++) offer_buffer(core, id);
    core->waves[0] = &core->pool[0];
    for (int index = 1; index < WAVES; index++) core->spares[core->spare_count++] = &core->pool[index];
    submit(core, ACCEPTED, listener);
    submit(core, WOKEN, core->doorbell);
}

static void *run_core(void *argument) {
    Core *core = argument;
    open_core(core);
    for (;;) {
        core->is_asleep = true;
        bool can_launch = core->waves[core->open % WAVES]->pieces.count && core->open - core->oldest < WAVES - 1;
        if (core->inbox || is_oldest_back(core) || can_launch) {
            core->is_asleep = false;
            io_uring_submit_and_get_events(&core->ring);
        } else {
            io_uring_submit_and_wait(&core->ring, 1);
            core->is_asleep = false;
        }
        // Before and after this core's own work, because other cores wait for the answers.
        serve_inbox(core);
        unsigned head, seen = 0;
        struct io_uring_cqe *done;
        io_uring_for_each_cqe(&core->ring, head, done) {
            complete(core, done);
            seen++;
        }
        io_uring_cq_advance(&core->ring, seen);
        launch(core);
        serve_inbox(core);
        while (is_oldest_back(core)) reply(core, core->waves[core->oldest++ % WAVES]);
        send_replies(core);
    }
    return NULL;
}

int main(int count, char **words) {
    if (count != 3 || (port = atoi(words[1])) < 1 || (core_count = atoi(words[2])) < 1 || core_count > CORES_MAX) {
        fprintf(stderr, "usage: hop_floor PORT CORES, with at most %d cores\n", CORES_MAX);
        return 2;
    }
    for (int id = 0; id < core_count; id++) {
        cores[id].id = id;
        cores[id].doorbell = eventfd(0, EFD_NONBLOCK);
        require(cores[id].doorbell >= 0, "make an eventfd");
    }
    pthread_t thread;
    for (int id = 1; id < core_count; id++) require(!pthread_create(&thread, NULL, run_core, &cores[id]), "start a thread");
    run_core(&cores[0]);
}
