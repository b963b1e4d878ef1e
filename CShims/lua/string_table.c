// Lua's table of interned strings, with a hash of the whole string.
//
// Lua 5.1 hashes at most 32 bytes of a string. Values that differ only elsewhere, as the jobs of a queue do, share one bucket, and
// reading n of them takes n * n comparisons. Lua is linked statically, so the three functions of this file take the place of the
// library's lstring.o. They need the first fields of four of its private types, which are final since 5.1.5.
#include <limits.h>

#include "machine.h"

_Static_assert(LUA_VERSION_NUM == 501 && sizeof(void *) == 8, "the layouts below are those of Lua 5.1 with 64-bit pointers");

// TString. The bytes follow, and a zero.
typedef struct string {
    struct string *next;
    unsigned char type, colour, keyword;
    unsigned hash;
    size_t length;
} string;

// Udata. The bytes follow.
typedef struct {
    void *next;
    unsigned char type, colour;
    void *metatable, *environment;
    size_t length;
} userdata;

// The start of global_State.
typedef struct {
    string **buckets;
    uint32_t string_count;
    int bucket_count;
    lua_Alloc allocate;
    coronet_lua *machine;
    unsigned char white, collector_phase;
} global;

// The start of lua_State.
typedef struct {
    void *next;
    unsigned char type, colour, status;
    void *top, *base;
    global *global;
} thread;

_Static_assert(sizeof(string) == 24 && sizeof(userdata) == 40, "Lua finds the bytes behind these");
_Static_assert(offsetof(global, white) == 32 && offsetof(thread, global) == 32, "as in lstate.h");

// The collector has two whites, and frees objects that have the one that is not current.
enum { both_whites = 3, sweeping_strings = 2 };

// These raise a Lua error if there is no memory.
void *luaM_realloc_(lua_State *L, void *block, size_t old_size, size_t size);
void *luaM_toobig(lua_State *L);

static uint64_t mix(uint64_t hash, const char *sixteen_bytes) {
    uint64_t words[2];
    memcpy(words, sixteen_bytes, sizeof words);
    unsigned __int128 product = (unsigned __int128)(words[0] ^ 0x9E3779B97F4A7C15u) * (words[1] ^ hash);
    return (hash << 23 | hash >> 41) + ((uint64_t)product ^ (uint64_t)(product >> 64));
}

static unsigned hash_of(const char *bytes, size_t length) {
    // The hash decides the order of `pairs` and of cjson's fields, so strings as short as field names get the one that Redis uses.
    if (length <= 64) {
        unsigned hash = (unsigned)length;
        while (length > 0) hash ^= (hash << 5) + (hash >> 2) + (unsigned char)bytes[--length];
        return hash;
    }
    uint64_t hash = 0xD6E8FEB86659FD93u + length;
    for (size_t offset = 0; offset + 16 < length; offset += 16) hash = mix(hash, bytes + offset);
    hash = mix(hash, bytes + length - 16);
    return (unsigned)((hash ^ hash >> 32) * 0x9E3779B97F4A7C15u >> 32);
}

static void link_string(string **buckets, int bucket_count, string *member) {
    string **bucket = &buckets[member->hash & (unsigned)(bucket_count - 1)];
    member->next = *bucket;
    *bucket = member;
}

// `count` is a power of two.
void luaS_resize(lua_State *L, int count) {
    global *state = ((thread *)L)->global;
    // The collector's cursor is a bucket number.
    if (state->collector_phase == sweeping_strings) return;
    size_t bytes = (size_t)count * sizeof(string *);
    string **buckets = memset(luaM_realloc_(L, NULL, 0, bytes), 0, bytes);
    for (int index = 0; index < state->bucket_count; index++) {
        for (string *member = state->buckets[index], *next; member; member = next) {
            next = member->next;
            link_string(buckets, count, member);
        }
    }
    luaM_realloc_(L, state->buckets, (size_t)state->bucket_count * sizeof(string *), 0);
    state->buckets = buckets;
    state->bucket_count = count;
}

string *luaS_newlstr(lua_State *L, const char *bytes, size_t length) {
    global *state = ((thread *)L)->global;
    unsigned hash = hash_of(bytes, length);
    for (string *known = state->buckets[hash & (unsigned)(state->bucket_count - 1)]; known; known = known->next) {
        if (known->hash != hash || known->length != length) continue;
        if (length > 0 && memcmp(known + 1, bytes, length) != 0) continue;
        // Garbage that has not been swept yet is in use again.
        if (known->colour & ~state->white & both_whites) known->colour ^= both_whites;
        return known;
    }
    if (length > SIZE_MAX / 2) return luaM_toobig(L);
    string *added = luaM_realloc_(L, NULL, 0, sizeof *added + length + 1);
    *added = (string){.type = LUA_TSTRING, .colour = state->white & both_whites, .hash = hash, .length = length};
    if (length > 0) memcpy(added + 1, bytes, length);
    ((char *)(added + 1))[length] = 0;
    link_string(state->buckets, state->bucket_count, added);
    if (++state->string_count > (uint32_t)state->bucket_count && state->bucket_count < INT_MAX / 2) {
        luaS_resize(L, 2 * state->bucket_count);
    }
    return added;
}

userdata *luaS_newudata(lua_State *L, size_t length, void *environment) {
    if (length > SIZE_MAX / 2) return luaM_toobig(L);
    global *state = ((thread *)L)->global;
    userdata *added = luaM_realloc_(L, NULL, 0, sizeof *added + length);
    // The collector looks for finalizers among the objects behind the main thread.
    thread *main_thread = (thread *)state->machine->state;
    *added = (userdata){
        .next = main_thread->next,
        .type = LUA_TUSERDATA,
        .colour = state->white & both_whites,
        .environment = environment,
        .length = length,
    };
    main_thread->next = added;
    return added;
}
