// A sandboxed Lua 5.1 interpreter, seen as a machine that stops whenever it needs something.
//
// Scripts run on a stack of their own and never call back: `run` and `resume` return an event, and the caller answers it
// with `resume`. So no Lua error unwinds through a caller's frame, a script can wait for another core in the middle of a
// `pcall`, and closing the interpreter ends any script.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

typedef struct coronet_lua coronet_lua;

typedef enum __attribute__((enum_extensibility(closed))) {
    // The script has ended. The output is its reply in RESP. `number` is 1 if that passes on the error of a command.
    coronet_lua_finished,
    // It has run for a while. Needs no answer.
    coronet_lua_ticked,
    // redis.call. The words are a command; the answer is its reply in the RESP version `number`.
    coronet_lua_called,
    // redis.acl_check_cmd. The words are a command; the answer is a RESP3 boolean or an error.
    coronet_lua_checked,
    // redis.log. The words are the message and `number` is the level. Needs no answer.
    coronet_lua_logged,
    // redis.register_function. The words are the name, "1" or "0" for whether it has a description, the description
    // and the flags; `number` is the function's handle. The answer is a status or an error.
    coronet_lua_registered,
} coronet_lua_event;

typedef struct {
    uint32_t offset, length;
} coronet_lua_range;

// What the last event carries. Valid until the next call of any function below.
typedef struct {
    // A reply; or words, framed as a RESP request.
    const void *bytes;
    size_t byte_count;
    const coronet_lua_range *words;
    size_t word_count;
    int number;
} coronet_lua_output;

// One call of a script or function. Read before `coronet_lua_run` returns, and not afterwards.
typedef struct {
    int handle;
    // Named in error messages.
    const void *name;
    size_t name_length;
    // Keys, then the other arguments.
    const void *bytes;
    const coronet_lua_range *arguments;
    size_t key_count, argument_count;
    // The RESP version of the reply.
    int version;
    // A reply that has more bytes than this and further elements to come becomes an error. 0 is no limit.
    size_t reply_bytes_max;
} coronet_lua_job;

// NULL if there is no memory. Functions get their keys and arguments as parameters, scripts as KEYS and ARGV.
coronet_lua *coronet_lua_open(bool for_functions);
// Also in the middle of a script.
void coronet_lua_close(coronet_lua *lua);

void coronet_lua_set_limit(coronet_lua *lua, size_t bytes);
size_t coronet_lua_used(const coronet_lua *lua);
// Between scripts: gives back the memory that a large one has left.
void coronet_lua_trim(coronet_lua *lua, size_t garbage_bytes_kept);

// Between scripts: compiles source text. Returns a handle, or 0 with the reason as the output's bytes.
int coronet_lua_compile(coronet_lua *lua, const void *source, size_t length);
void coronet_lua_forget(coronet_lua *lua, int handle);

coronet_lua_event coronet_lua_run(coronet_lua *lua, const coronet_lua_job *job);
// Runs a compiled library, which may register functions and call no command.
coronet_lua_event coronet_lua_load(coronet_lua *lua, int handle);
coronet_lua_event coronet_lua_resume(coronet_lua *lua, const void *answer, size_t length);
coronet_lua_output coronet_lua_read(const coronet_lua *lua);

// OpenSSL's SHA-1. `digest` takes 20 bytes.
void coronet_sha1(const void *bytes, size_t length, void *digest);
