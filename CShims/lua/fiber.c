// swapcontext makes a system call at every switch, so it is used only to get onto the new stack. The checked longjmp
// refuses to change stacks.
#undef _FORTIFY_SOURCE
#define _GNU_SOURCE 1

#include <setjmp.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <ucontext.h>

#include "machine.h"

// Address space. Lua's 200 nested C calls and the deepest pattern that the sandbox allows take less than a quarter.
enum { stack_bytes = 16 << 20, guard_bytes = 1 << 20 };

// The compiler's own pair saves three words and makes no call. The sanitizers have to see the C library's.
#if defined(__x86_64__) && !__has_feature(address_sanitizer) && !__has_feature(thread_sanitizer)
typedef void *position[5];
#define save_position(place) __builtin_setjmp(place)
#define jump_to(place) __builtin_longjmp(place, 1)
#else
typedef jmp_buf position;
#define save_position(place) _setjmp(place)
#define jump_to(place) _longjmp(place, 1)
#endif

// ThreadSanitizer keeps a call stack of its own, which overflows unless it is told of every switch.
#if __has_feature(thread_sanitizer)
#include <sanitizer/tsan_interface.h>
#define announce_open(fiber) ((fiber)->sanitized = __tsan_create_fiber(0))
#define announce_enter(fiber) ((fiber)->sanitized_caller = __tsan_get_current_fiber(), __tsan_switch_to_fiber((fiber)->sanitized, 0))
#define announce_leave(fiber) __tsan_switch_to_fiber((fiber)->sanitized_caller, 0)
#define announce_close(fiber) __tsan_destroy_fiber((fiber)->sanitized)
#else
#define announce_open(fiber) ((void)0)
#define announce_enter(fiber) ((void)0)
#define announce_leave(fiber) ((void)0)
#define announce_close(fiber) ((void)0)
#endif

struct coronet_fiber {
    position inside, outside;
    char *stack;
    void (*body)(void *);
    void *argument;
    void *sanitized, *sanitized_caller;
};

static _Thread_local coronet_fiber *starting;

static void start(void) {
    coronet_fiber *fiber = starting;
    coronet_fiber_leave(fiber);
    fiber->body(fiber->argument);
    abort();
}

__attribute__((noinline)) static bool prepare(coronet_fiber *fiber) {
    ucontext_t context;
    if (mprotect(fiber->stack, guard_bytes, PROT_NONE) != 0 || getcontext(&context) != 0) return false;
    // A huge page would make 2 MiB of it resident. Kernels without them refuse, which is as good.
    (void)madvise(fiber->stack, stack_bytes, MADV_NOHUGEPAGE);
    context.uc_stack = (stack_t){.ss_sp = fiber->stack + guard_bytes, .ss_size = stack_bytes - guard_bytes};
    context.uc_link = NULL;
    makecontext(&context, start, 0);
    starting = fiber;
    if (save_position(fiber->outside) != 0) return true;
    announce_enter(fiber);
    return setcontext(&context) == 0;
}

coronet_fiber *coronet_fiber_open(void (*body)(void *), void *argument) {
    coronet_fiber *fiber = calloc(1, sizeof *fiber);
    if (!fiber) return NULL;
    announce_open(fiber);
    fiber->body = body;
    fiber->argument = argument;
    int flags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK;
    fiber->stack = mmap(NULL, stack_bytes, PROT_READ | PROT_WRITE, flags, -1, 0);
    if (fiber->stack != MAP_FAILED && prepare(fiber)) return fiber;
    coronet_fiber_close(fiber);
    return NULL;
}

void coronet_fiber_close(coronet_fiber *fiber) {
    if (fiber->stack != MAP_FAILED) munmap(fiber->stack, stack_bytes);
    announce_close(fiber);
    free(fiber);
}

// Not inlined: a function that saves its position may not also jump.
__attribute__((noinline, noreturn)) static void jump(position place) { jump_to(place); }

__attribute__((noinline)) void coronet_fiber_enter(coronet_fiber *fiber) {
    if (save_position(fiber->outside) != 0) return;
    announce_enter(fiber);
    jump(fiber->inside);
}

__attribute__((noinline)) void coronet_fiber_leave(coronet_fiber *fiber) {
    if (save_position(fiber->inside) != 0) return;
    announce_leave(fiber);
    jump(fiber->outside);
}
