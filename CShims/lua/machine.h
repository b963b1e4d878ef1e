// What the files of this target share.
#pragma once

#include <lua5.1/lauxlib.h>
#include <lua5.1/lua.h>
#include <lua5.1/lualib.h>
#include <string.h>

#include "lua_shims.h"

typedef struct coronet_fiber coronet_fiber;

// A function on a stack of its own. `body` never returns.
coronet_fiber *coronet_fiber_open(void (*body)(void *), void *argument);
void coronet_fiber_close(coronet_fiber *fiber);
// Runs the fiber until it leaves.
void coronet_fiber_enter(coronet_fiber *fiber);
void coronet_fiber_leave(coronet_fiber *fiber);

enum { size_classes = 17 };

struct coronet_lua {
    lua_State *state;
    coronet_fiber *fiber;
    bool for_functions, is_loading;
    // Lua's heap and the two buffers below.
    size_t used, limit, used_after_trim;
    // The most that a tick has seen in use since the last trim.
    size_t used_max;
    // Small blocks that Lua has freed, as a linked list per size class.
    void *spare_blocks[size_classes];
    size_t spare_bytes;

    char *bytes;
    size_t byte_count, byte_capacity;
    coronet_lua_range *words;
    size_t word_count, word_capacity;
    int number;
    // Since the last tick: steps of C code, and bytes allocated.
    size_t steps, bytes_allocated;

    coronet_lua_event event;
    const char *answer, *answer_end;

    // The table of the last error that a command gave. Only compared, never read.
    const void *command_error;
    bool repeats_error;

    coronet_lua_job job;
    char name[128];
    // The RESP version that redis.call sees.
    int version;
    // The table behind the read-only globals.
    int globals;
    // The hash part that all tables without one share.
    const void *no_fields;
    unsigned short random[3], random_before_load[3];
};

// Pushes some of the job's arguments as a new table.
void push_arguments(lua_State *L, size_t first, size_t count);
// Makes some of the job's arguments the global variable whose name is at `name`.
void set_arguments(lua_State *L, int globals, int name, size_t first, size_t count);

static inline coronet_lua *machine_of(lua_State *L) {
    void *lua;
    lua_getallocf(L, &lua);
    return lua;
}

// Returns to the caller of `run` or `resume`, and comes back with the answer.
void machine_yield(coronet_lua *lua, coronet_lua_event event);

enum { steps_per_tick = 10000 };

// Steps of a loop in C whose length the script controls. Ticks as Lua code does, so that the script can be killed.
static inline void machine_steps(coronet_lua *lua, size_t count) {
    if ((lua->steps += count) < steps_per_tick) return;
    lua->steps = 0;
    machine_yield(lua, coronet_lua_ticked);
}

static inline void machine_step(coronet_lua *lua) { machine_steps(lua, 1); }

// The output buffer. These raise a Lua error at the memory limit.
void output_grow(lua_State *L, coronet_lua *lua, size_t more);
void output_header(lua_State *L, coronet_lua *lua, char mark, long long number);
void output_begin_words(lua_State *L, coronet_lua *lua, size_t count);
void output_word(lua_State *L, coronet_lua *lua, const char *bytes, size_t length);

static inline void output_append(lua_State *L, coronet_lua *lua, const void *bytes, size_t length) {
    if (length > lua->byte_capacity - lua->byte_count) output_grow(L, lua, length);
    memcpy(lua->bytes + lua->byte_count, bytes, length);
    lua->byte_count += length;
}

// Writes a number so that it ends at `end`, and returns where it begins. Takes up to 20 bytes.
char *format_integer(char *end, long long number);

// Writes a number in its shortest form, laid out as in the replies of commands. Returns the length.
enum { number_bytes_max = 40 };
int format_number(char text[number_bytes_max], double number);

// Pops a value and appends it to the output as a reply.
void reply_write(lua_State *L, coronet_lua *lua, int depth);
// Pushes the value of the next reply of the answer.
void reply_push(lua_State *L, coronet_lua *lua);
// Pushes {err = text}. Text without a code word gets ERR.
void reply_push_error(lua_State *L, const char *text, size_t length);

// Each of these pushes a library's table.
void open_redis(lua_State *L);
void open_cmsgpack(lua_State *L);
void open_struct(lua_State *L);
// The string functions that take patterns.
int string_find(lua_State *L);
int string_match(lua_State *L);
int string_gmatch(lua_State *L);
int string_gsub(lua_State *L);
// Fills the globals and makes them read-only.
void open_sandbox(lua_State *L);
// Gives the chunk on top of the stack, which has just been compiled, faster access to the globals if it only reads them.
void choose_globals(lua_State *L);
// Sets math.random back to a fixed seed.
void restart_random(coronet_lua *lua);
// Like luaL_loadbuffer, but refuses bytecode.
int load_text(lua_State *L, const char *source, size_t length, const char *name);
