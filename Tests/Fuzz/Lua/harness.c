// libFuzzer's entry into CShims/lua: runs one script, named by the macro SCRIPT, with each input as ARGV[1].
//
// This file also takes the place of fiber.c, because the address sanitizer cannot follow a change of stacks. The script runs on
// the caller's stack, and its commands are answered at once, with the input.
#include <setjmp.h>
#include <stdio.h>
#include <stdlib.h>

#include "machine.h"

struct coronet_fiber {
    void (*body)(void *);
    coronet_lua *lua;
    jmp_buf caller;
};

static const char *input;
static size_t input_length;

coronet_fiber *coronet_fiber_open(void (*body)(void *), void *argument) {
    coronet_fiber *fiber = calloc(1, sizeof *fiber);
    if (fiber) *fiber = (coronet_fiber){.body = body, .lua = argument};
    return fiber;
}

void coronet_fiber_close(coronet_fiber *fiber) { free(fiber); }

void coronet_fiber_enter(coronet_fiber *fiber) {
    if (setjmp(fiber->caller) == 0) fiber->body(fiber->lua);
}

void coronet_fiber_leave(coronet_fiber *fiber) {
    if (fiber->lua->event == coronet_lua_finished) longjmp(fiber->caller, 1);
    fiber->lua->answer = input;
    fiber->lua->answer_end = input + input_length;
}

static void fail(const char *reason, coronet_lua_output output) {
    fprintf(stderr, "%s: %.*s\n", reason, (int)output.byte_count, (const char *)output.bytes);
    abort();
}

// Whether the bytes are exactly one RESP value.
static bool is_one_reply(const char *next, const char *end) {
    for (long long missing = 1; missing > 0; missing--) {
        const char *line_end = memchr(next, '\r', (size_t)(end - next));
        if (!line_end || line_end == next || end - line_end < 2 || line_end[1] != '\n') return false;
        if (memchr(next, '\n', (size_t)(line_end - next))) return false;
        char mark = *next;
        long long count = mark && strchr("$=*~%", mark) ? strtoll(next + 1, NULL, 10) : -1;
        next = line_end + 2;
        if (!mark || !strchr("+-:_#,($=*~%", mark)) return false;
        if (count < 0) continue;
        if (mark == '$' || mark == '=') {
            if (count + 2 > end - next || memcmp(next + count, "\r\n", 2) != 0) return false;
            next += count + 2;
        } else {
            missing += mark == '%' ? 2 * count : count;
        }
    }
    return next == end;
}

static int compile_script(coronet_lua *lua) {
    static char source[16 << 10];
    FILE *file = fopen(SCRIPT, "r");
    if (!file) abort();
    size_t length = fread(source, 1, sizeof source, file);
    fclose(file);
    int handle = coronet_lua_compile(lua, source, length);
    if (handle == 0) fail("the script does not compile", coronet_lua_read(lua));
    return handle;
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t length) {
    static coronet_lua *lua;
    static int handle;
    if (!lua) {
        lua = coronet_lua_open(false);
        if (!lua) abort();
        handle = compile_script(lua);
        coronet_lua_set_limit(lua, 16 << 20);
    }
    input = (const char *)bytes;
    input_length = length;
    coronet_lua_range argument = {0, (uint32_t)length};
    for (int version = 2; version <= 3; version++) {
        coronet_lua_job job = {.handle = handle, .bytes = bytes, .arguments = &argument, .argument_count = 1, .version = version};
        coronet_lua_run(lua, &job);
        coronet_lua_output output = coronet_lua_read(lua);
        const char *reply = output.bytes;
        if (!is_one_reply(reply, reply + output.byte_count)) fail("not one reply", output);
        // A script reports a wrong result by raising an error. A reply that it returns may be an error too, so it is in a list.
        static const char wrong[] = "-ERR wrong result";
        if (output.byte_count >= sizeof wrong && memcmp(reply, wrong, sizeof wrong - 1) == 0) fail("failed", output);
        coronet_lua_trim(lua, 4 << 20);
    }
    // Garbage that is left would make libFuzzer search for leaks, which is slow.
    lua_gc(lua->state, LUA_GCCOLLECT, 0);
    return 0;
}
