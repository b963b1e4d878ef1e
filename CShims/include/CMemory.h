// What the memory and key tables need from C: instructions and system calls Swift has no spelling for, or a worse one.
// Each shim says why it exists and when it may go.
#pragma once
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <sys/mman.h>
#if defined(__ARM_NEON)
#include <arm_neon.h>
#endif

// Why: Swift has no prefetch intrinsic. Goes when the standard library grows one.
static inline void coronet_prefetch(const void *address) { __builtin_prefetch(address, 0, 3); }
static inline void coronet_prefetch_to_second_level(const void *address) { __builtin_prefetch(address, 0, 2); }

// Why: comparing 16 bytes and taking one bit of each lane (pmovmskb) is one instruction that `SIMD16<UInt8>`
// does not reach. Answers one bit per byte of `bytes` that equals `wanted`; the first byte is bit 0.
static inline uint32_t coronet_match16(const void *bytes, uint8_t wanted) {
#if defined(__SSE2__)
    // Vector extensions and one builtin: <emmintrin.h> drags <stdlib.h> into the module a second time.
    typedef char lanes16 __attribute__((vector_size(16)));
    lanes16 lanes;
    memcpy(&lanes, bytes, 16);
    return (uint32_t)__builtin_ia32_pmovmskb128((lanes16)(lanes == (lanes16){} + (char)wanted));
#elif defined(__ARM_NEON)
    static const uint8_t weights[16] = {1, 2, 4, 8, 16, 32, 64, 128, 1, 2, 4, 8, 16, 32, 64, 128};
    uint8x16_t hits = vandq_u8(vceqq_u8(vld1q_u8(bytes), vdupq_n_u8(wanted)), vld1q_u8(weights));
    return (uint32_t)vaddv_u8(vget_low_u8(hits)) | ((uint32_t)vaddv_u8(vget_high_u8(hits)) << 8);
#else
    uint32_t mask = 0;
    for (int i = 0; i < 16; i++) mask |= (uint32_t)(((const uint8_t *)bytes)[i] == wanted) << i;
    return mask;
#endif
}

// Why: memcmp is a call through the PLT; keys are mostly 8 to 32 bytes, for which overlapping word compares
// inline to a handful of instructions. Longer keys go to memcmp.
static inline int coronet_equal(const void *a, const void *b, size_t count) {
    const uint8_t *x = (const uint8_t *)a, *y = (const uint8_t *)b;
    uint64_t p, q, r, s;
    if (count >= 8) {
        if (count > 32) return memcmp(a, b, count) == 0;
        size_t i = 0;
        for (; i + 8 < count; i += 8) {
            memcpy(&p, x + i, 8);
            memcpy(&q, y + i, 8);
            if (p != q) return 0;
        }
        memcpy(&r, x + count - 8, 8);
        memcpy(&s, y + count - 8, 8);
        return r == s;
    }
    if (count >= 4) {
        uint32_t c, d, e, f;
        memcpy(&c, x, 4);
        memcpy(&d, y, 4);
        memcpy(&e, x + count - 4, 4);
        memcpy(&f, y + count - 4, 4);
        return c == d && e == f;
    }
    for (size_t i = 0; i < count; i++)
        if (x[i] != y[i]) return 0;
    return 1;
}

// Why: a call, even one that is not taken, makes the search of a bucket save its registers. The loads overlap.
static inline __attribute__((always_inline)) int coronet_equal_without_call(const void *a, const void *b, size_t count) {
    const uint8_t *x = (const uint8_t *)a, *y = (const uint8_t *)b;
    if (count >= 16) {
        for (size_t at = count; at > 16; at -= 16)
            if (__builtin_memcmp(x + at - 16, y + at - 16, 16) != 0) return 0;
        return __builtin_memcmp(x, y, 16) == 0;
    }
    if (count >= 8) return __builtin_memcmp(x, y, 8) == 0 && __builtin_memcmp(x + count - 8, y + count - 8, 8) == 0;
    if (count >= 4) return __builtin_memcmp(x, y, 4) == 0 && __builtin_memcmp(x + count - 4, y + count - 4, 4) == 0;
    return count == 0 || (x[0] == y[0] && x[count / 2] == y[count / 2] && x[count - 1] == y[count - 1]);
}

// Why: libnuma is loaded on first use (numa.c). Each asks for pages of one NUMA node while it has any, and answers 0 or an errno
// value: ELIBACC if libnuma cannot be loaded.
/// For a range of memory. With `moves`, also for the pages that it has already.
int coronet_prefer_node(void *address, size_t count, int node, int moves);
/// For all that the calling thread touches first.
int coronet_prefer_node_for_this_thread(int node);

// Why: a store that changes nothing, so that a page of zeros comes to stand behind the address; atomic, because the core
// whose memory it is may write there meanwhile. Exchanging 0 for 0, since compilers make a load of adding nothing.
static inline void coronet_touch(void *address) {
    unsigned char zero = 0;
    __atomic_compare_exchange_n((unsigned char *)address, &zero, 0, 0, __ATOMIC_RELAXED, __ATOMIC_RELAXED);
}

// Why: one spelling for two modules (Memory, Reactor). Answers NULL where mmap fails, which has set errno.
static inline void *coronet_reserve(size_t count) {
    void *address = mmap(NULL, count, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    return address == MAP_FAILED ? NULL : address;
}
