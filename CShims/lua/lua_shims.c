// The interpreter's life: memory, compiling, running.
#define OPENSSL_SUPPRESS_DEPRECATED 1

#include <openssl/sha.h>
#include <stdio.h>
#include <stdlib.h>

#include "machine.h"

enum { instructions_per_tick = 10000, buffer_bytes_kept = 16 << 10 };
enum { allocated_bytes_per_tick = 1 << 20 };
// What stays on the main thread's stack between scripts.
enum { handler_index = 1, job_index = 2 };

// The one-shot functions look their algorithm up at each call, which takes longer than hashing a script.
void coronet_sha1(const void *bytes, size_t length, void *digest) {
    SHA_CTX context;
    SHA1_Init(&context);
    SHA1_Update(&context, bytes, length);
    SHA1_Final(digest, &context);
}

// Memory

static void tick(lua_State *L, lua_Debug *unused);

// Lua's collector frees in bursts that overflow malloc's per-thread cache, so each interpreter keeps some small blocks for reuse.
// None under the address sanitizer, which has to see every free.
#if __has_feature(address_sanitizer)
enum { spare_bytes_max = 0 };
#else
enum { spare_bytes_max = 256 << 10 };
#endif

// The classes are malloc's own sizes: 8, 24, 40 and so on.
static size_t class_of(size_t size) { return size / 16 + (size % 16 > 8); }

static size_t class_bytes(size_t class) { return 16 * class + 8; }

static void release_block(coronet_lua *lua, void *block, size_t size) {
    size_t class = class_of(size);
    if (!block || class >= size_classes || lua->spare_bytes >= spare_bytes_max) return free(block);
    *(void **)block = lua->spare_blocks[class];
    lua->spare_blocks[class] = block;
    lua->spare_bytes += class_bytes(class);
}

static void *resize_block(coronet_lua *lua, void *block, size_t size) {
    size_t class = class_of(size);
    if (class >= size_classes || spare_bytes_max == 0) return realloc(block, size);
    if (block) return realloc(block, class_bytes(class));
    void *spare = lua->spare_blocks[class];
    if (!spare) return malloc(class_bytes(class));
    lua->spare_blocks[class] = *(void **)spare;
    lua->spare_bytes -= class_bytes(class);
    return spare;
}

static void free_spare_blocks(coronet_lua *lua) {
    for (size_t class = 0; class < size_classes; class++) {
        while (lua->spare_blocks[class]) free(resize_block(lua, NULL, class_bytes(class)));
    }
}

static void *allocate(void *context, void *block, size_t old_size, size_t size) {
    coronet_lua *lua = context;
    if (size == 0) {
        release_block(lua, block, old_size);
        lua->used -= old_size;
        return NULL;
    }
    if (size > old_size && (size > lua->limit || lua->used - old_size > lua->limit - size)) return NULL;
    void *moved = resize_block(lua, block, size);
    if (moved) lua->used += size - old_size;
    // One instruction can build a string of a gigabyte, so the next tick comes early after much allocation.
    lua->bytes_allocated += size;
    if (lua->bytes_allocated > allocated_bytes_per_tick && lua->state) lua_sethook(lua->state, tick, LUA_MASKCOUNT, 1);
    return moved;
}

void output_grow(lua_State *L, coronet_lua *lua, size_t more) {
    size_t needed = lua->byte_count + more, capacity = needed + needed / 2;
    // Ranges have 32 bits.
    char *bytes = needed < INT32_MAX ? allocate(lua, lua->bytes, lua->byte_capacity, capacity) : NULL;
    if (!bytes) luaL_error(L, "not enough memory");
    lua->bytes = bytes;
    lua->byte_capacity = capacity;
}

void output_begin_words(lua_State *L, coronet_lua *lua, size_t count) {
    if (count > lua->word_capacity) {
        size_t size = sizeof *lua->words;
        coronet_lua_range *words = allocate(lua, lua->words, lua->word_capacity * size, count * size);
        if (!words) luaL_error(L, "not enough memory");
        lua->words = words;
        lua->word_capacity = count;
    }
    lua->byte_count = lua->word_count = 0;
    output_header(L, lua, '*', (long long)count);
}

void output_word(lua_State *L, coronet_lua *lua, const char *bytes, size_t length) {
    output_header(L, lua, '$', (long long)length);
    if (length + 2 > lua->byte_capacity - lua->byte_count) output_grow(L, lua, length + 2);
    char *start = lua->bytes + lua->byte_count;
    lua->words[lua->word_count++] = (coronet_lua_range){(uint32_t)lua->byte_count, (uint32_t)length};
    lua->byte_count += length + 2;
    memcpy(start + length, "\r\n", 2);
    memcpy(start, bytes, length);
}

// An error reply. Needs no memory: what does not fit the buffer is cut off.
static void output_failure(coronet_lua *lua, const char *prefix, const char *text) {
    int length = snprintf(lua->bytes, lua->byte_capacity - 2, "-%s%s", prefix, text ? text : "unknown error");
    size_t count = length > 0 && (size_t)length < lua->byte_capacity - 2 ? (size_t)length : strlen(lua->bytes);
    for (size_t index = 0; index < count; index++) {
        if (lua->bytes[index] == '\r' || lua->bytes[index] == '\n') lua->bytes[index] = ' ';
    }
    memcpy(lua->bytes + count, "\r\n", 2);
    lua->byte_count = count + 2;
}

// The last script's arguments are garbage too, although the globals still name them.
static int collect(lua_State *L) {
    lua_rawgeti(L, LUA_REGISTRYINDEX, machine_of(L)->globals);
    lua_pushliteral(L, "KEYS");
    lua_pushnil(L);
    lua_rawset(L, -3);
    lua_pushliteral(L, "ARGV");
    lua_pushnil(L);
    lua_rawset(L, -3);
    // Each cycle only halves the buffer in which Lua joins strings.
    size_t before;
    do {
        before = machine_of(L)->used;
        lua_gc(L, LUA_GCCOLLECT, 0);
    } while (machine_of(L)->used + buffer_bytes_kept < before);
    return 0;
}

static void collect_garbage(coronet_lua *lua) {
    size_t limit = lua->limit;
    lua->limit = SIZE_MAX;
    if (lua_cpcall(lua->state, collect, NULL) != 0) lua_pop(lua->state, 1);
    lua->limit = limit;
    // They lie all over a large script's heap, and each would keep a page of it resident.
    free_spare_blocks(lua);
    lua->used_after_trim = lua->used_max = lua->used;
}

void coronet_lua_trim(coronet_lua *lua, size_t garbage_bytes_kept) {
    size_t most = lua->used > lua->used_max ? lua->used : lua->used_max;
    if (most <= 2 * lua->used_after_trim + garbage_bytes_kept && lua->used <= lua->limit / 2) return;
    char *bytes = allocate(lua, lua->bytes, lua->byte_capacity, buffer_bytes_kept);
    if (bytes) {
        lua->bytes = bytes;
        lua->byte_capacity = buffer_bytes_kept;
    }
    lua->byte_count = 0;
    collect_garbage(lua);
}

void coronet_lua_set_limit(coronet_lua *lua, size_t bytes) { lua->limit = bytes; }

size_t coronet_lua_used(const coronet_lua *lua) { return lua->used; }

// On the script's stack

void machine_yield(coronet_lua *lua, coronet_lua_event event) {
    lua->event = event;
    coronet_fiber_leave(lua->fiber);
}

static void tick(lua_State *L, lua_Debug *unused) {
    (void)unused;
    coronet_lua *lua = machine_of(L);
    lua->bytes_allocated = 0;
    if (lua->used > lua->used_max) lua->used_max = lua->used;
    lua_sethook(L, tick, LUA_MASKCOUNT, instructions_per_tick);
    machine_yield(lua, coronet_lua_ticked);
}

// The error handler: makes any error value the text of an error reply, which says where it was raised.
static int describe_error(lua_State *L) {
    coronet_lua *lua = machine_of(L);
    lua->repeats_error = lua_istable(L, 1) && lua_topointer(L, 1) == lua->command_error;
    if (lua_istable(L, 1)) {
        lua_pushliteral(L, "err");
        lua_rawget(L, 1);
        if (!lua_isstring(L, -1)) lua_pushliteral(L, "ERR unknown error");
    } else if (lua_isboolean(L, 1)) {
        lua_pushstring(L, lua_toboolean(L, 1) ? "ERR true" : "ERR false");
    } else {
        lua_pushfstring(L, "ERR %s", lua_isstring(L, 1) ? lua_tostring(L, 1) : luaL_typename(L, 1));
    }
    lua_Debug frame;
    for (int level = 1; !lua->is_loading && lua_getstack(L, level, &frame); level++) {
        if (!lua_getinfo(L, "Sl", &frame) || frame.currentline < 0) continue;
        lua_pushfstring(
            L, "%s script: %s, on %s:%d.", lua_tostring(L, -1), lua->name, frame.source, frame.currentline);
        break;
    }
    return 1;
}

// Its upvalues are the globals and the names KEYS and ARGV.
static int run_job(lua_State *L) {
    coronet_lua *lua = machine_of(L);
    const coronet_lua_job *job = &lua->job;
    lua_rawgeti(L, LUA_REGISTRYINDEX, job->handle);
    if (lua->is_loading) {
        // A library's top-level code must do the same on every core, on replicas and after a restart.
        memcpy(lua->random_before_load, lua->random, sizeof lua->random);
        restart_random(lua);
        lua_call(L, 0, 0);
        lua->byte_count = 0;
        output_append(L, lua, "+OK\r\n", 5);
        return 0;
    }
    for (int list = 0; list < 2; list++) {
        size_t first = list ? job->key_count : 0, count = list ? job->argument_count : job->key_count;
        if (lua->for_functions) {
            push_arguments(L, first, count);
        } else {
            set_arguments(L, lua_upvalueindex(1), lua_upvalueindex(2 + list), first, count);
        }
    }
    lua_call(L, lua->for_functions ? 2 : 0, 1);
    lua->byte_count = 0;
    lua->repeats_error = lua_istable(L, -1) && lua_topointer(L, -1) == lua->command_error;
    reply_write(L, lua, 0);
    return 0;
}

static void serve(void *context) {
    coronet_lua *lua = context;
    lua_State *L = lua->state;
    for (;;) {
        lua->command_error = NULL;
        lua->repeats_error = false;
        lua_pushvalue(L, job_index);
        int status = lua_pcall(L, 0, 0, handler_index);
        if (lua->is_loading) memcpy(lua->random, lua->random_before_load, sizeof lua->random);
        if (status != 0) {
            const char *text = lua_type(L, -1) == LUA_TSTRING ? lua_tostring(L, -1) : NULL;
            output_failure(lua, status == LUA_ERRRUN ? "" : "ERR ", text);
            lua_pop(L, 1);
            if (status == LUA_ERRMEM) collect_garbage(lua);
        }
        lua->number = lua->repeats_error;
        machine_yield(lua, coronet_lua_finished);
    }
}

// On the caller's stack

static int furnish(lua_State *L) {
    coronet_lua *lua = machine_of(L);
    output_grow(L, lua, buffer_bytes_kept);
    open_sandbox(L);
    lua_pushcfunction(L, describe_error);
    lua_rawgeti(L, LUA_REGISTRYINDEX, lua->globals);
    lua_pushliteral(L, "KEYS");
    lua_pushliteral(L, "ARGV");
    lua_pushcclosure(L, run_job, 3);
    *(int *)lua_touserdata(L, 1) = luaL_ref(L, LUA_REGISTRYINDEX);
    ((int *)lua_touserdata(L, 1))[1] = luaL_ref(L, LUA_REGISTRYINDEX);
    return 0;
}

coronet_lua *coronet_lua_open(bool for_functions) {
    coronet_lua *lua = calloc(1, sizeof *lua);
    if (!lua) return NULL;
    lua->for_functions = for_functions;
    lua->limit = SIZE_MAX;
    lua->state = lua_newstate(allocate, lua);
    lua->fiber = coronet_fiber_open(serve, lua);
    int job_and_handler[2];
    if (!lua->state || !lua->fiber || lua_cpcall(lua->state, furnish, job_and_handler) != 0) {
        coronet_lua_close(lua);
        return NULL;
    }
    lua_rawgeti(lua->state, LUA_REGISTRYINDEX, job_and_handler[1]);
    lua_rawgeti(lua->state, LUA_REGISTRYINDEX, job_and_handler[0]);
    lua_sethook(lua->state, tick, LUA_MASKCOUNT, instructions_per_tick);
    return lua;
}

void coronet_lua_close(coronet_lua *lua) {
    // The only finalizers are cjson's, so no script code runs here.
    lua->limit = SIZE_MAX;
    if (lua->state) lua_close(lua->state);
    if (lua->fiber) coronet_fiber_close(lua->fiber);
    free_spare_blocks(lua);
    free(lua->bytes);
    free(lua->words);
    free(lua);
}

typedef struct {
    const char *source;
    size_t length;
    int handle;
} compilation;

static int compile(lua_State *L) {
    compilation *work = lua_touserdata(L, 1);
    const char *name = machine_of(L)->for_functions ? "@user_function" : "@user_script";
    if (load_text(L, work->source, work->length, name) != 0) return lua_error(L);
    choose_globals(L);
    work->handle = luaL_ref(L, LUA_REGISTRYINDEX);
    return 0;
}

int coronet_lua_compile(coronet_lua *lua, const void *source, size_t length) {
    compilation work = {source, length, 0};
    if (lua_cpcall(lua->state, compile, &work) == 0) return work.handle;
    snprintf(lua->bytes, lua->byte_capacity, "%s", lua_tostring(lua->state, -1));
    lua->byte_count = strlen(lua->bytes);
    lua_pop(lua->state, 1);
    return 0;
}

static int forget(lua_State *L) {
    luaL_unref(L, LUA_REGISTRYINDEX, *(int *)lua_touserdata(L, 1));
    return 0;
}

void coronet_lua_forget(coronet_lua *lua, int handle) {
    size_t limit = lua->limit;
    lua->limit = SIZE_MAX;
    if (lua_cpcall(lua->state, forget, &handle) != 0) lua_pop(lua->state, 1);
    lua->limit = limit;
}

coronet_lua_event coronet_lua_run(coronet_lua *lua, const coronet_lua_job *job) {
    size_t length = job->name_length < sizeof lua->name ? job->name_length : sizeof lua->name - 1;
    if (length > 0) memcpy(lua->name, job->name, length);
    lua->name[length] = 0;
    lua->job = *job;
    lua->is_loading = false;
    lua->version = 2;
    return coronet_lua_resume(lua, NULL, 0);
}

coronet_lua_event coronet_lua_load(coronet_lua *lua, int handle) {
    lua->job = (coronet_lua_job){.handle = handle};
    lua->is_loading = true;
    return coronet_lua_resume(lua, NULL, 0);
}

coronet_lua_event coronet_lua_resume(coronet_lua *lua, const void *answer, size_t length) {
    lua->answer = answer;
    lua->answer_end = answer ? lua->answer + length : NULL;
    coronet_fiber_enter(lua->fiber);
    return lua->event;
}

coronet_lua_output coronet_lua_read(const coronet_lua *lua) {
    return (coronet_lua_output){lua->bytes, lua->byte_count, lua->words, lua->word_count, lua->number};
}
