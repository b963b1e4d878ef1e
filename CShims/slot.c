// A message is a polynomial M, with its first bit highest. Its checksum is M * x^16 mod P, where P = x^16 + x^12 + x^5 + 1.
// Zero bytes in front change nothing, so the first block is the short one.
#include "slot.h"

#if defined(__x86_64__)
#include <immintrin.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#define CARRYLESS __attribute__((target("pclmul,ssse3")))
#define INLINE static inline __attribute__((always_inline)) CARRYLESS

// Powers of x, modulo P.
enum { X_16 = 0x1021, X_80 = 0xEB23, X_128 = 0xAEFC, X_192 = 0x650B };
// x^80 / P, without its highest bit.
static const int64_t RECIPROCAL = 0x11303471A041B343;

/// The first `count` of sixteen readable bytes, as a polynomial.
INLINE __m128i block(const uint8_t *bytes, size_t count) {
    static const int8_t order[32] = {15, 14, 13, 12, 11, 10, 9,  8,  7,  6,  5,  4,  3,  2,  1,  0,
                                     -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1};
    return _mm_shuffle_epi8(_mm_loadu_si128((const void *)bytes), _mm_loadu_si128((const void *)(order + 16 - count)));
}

/// Fewer than sixteen bytes as a polynomial. The loads overlap.
INLINE __m128i short_block(const uint8_t *bytes, size_t count) {
    uint64_t high = 0, low = 0;
    if (count > 8) {
        memcpy(&high, bytes, 8);
        memcpy(&low, bytes + count - 8, 8);
        high = __builtin_bswap64(high) >> 8 * (16 - count);
        low = __builtin_bswap64(low);
    } else if (count >= 4) {
        uint32_t first, last;
        memcpy(&first, bytes, 4);
        memcpy(&last, bytes + count - 4, 4);
        low = (uint64_t)__builtin_bswap32(first) << 8 * (count - 4) | __builtin_bswap32(last);
    } else {
        for (size_t at = 0; at < count; at++) low = low << 8 | bytes[at];
    }
    return _mm_set_epi64x((int64_t)high, (int64_t)low);
}

INLINE bool has_brace(__m128i bytes) { return _mm_movemask_epi8(_mm_cmpeq_epi8(bytes, _mm_set1_epi8('{'))) != 0; }

/// Multiplies each half by its power, which leaves at most 80 bits.
INLINE __m128i fold(__m128i sum, int64_t high_power, int64_t low_power) {
    __m128i powers = _mm_set_epi64x(high_power, low_power);
    return _mm_clmulepi64_si128(sum, powers, 0x11) ^ _mm_clmulepi64_si128(sum, powers, 0x00);
}

/// sum * x^16 mod P, by Barrett's reduction.
INLINE int finish(__m128i sum) {
    __m128i constants = _mm_set_epi64x(X_16, RECIPROCAL);
    __m128i dividend = fold(sum, X_80, X_16);
    __m128i upper = _mm_slli_si128(dividend, 6);
    __m128i quotient = upper ^ _mm_clmulepi64_si128(upper, constants, 0x01);
    return _mm_extract_epi16(dividend ^ _mm_clmulepi64_si128(quotient, constants, 0x11), 0);
}

static CARRYLESS int of_tagged(const uint8_t *key, size_t count, size_t from);

INLINE int checksum(const uint8_t *bytes, size_t count, bool looks_for_tag) {
    size_t at = count < 16 ? count : (count - 1) % 16 + 1;
    __m128i sum = count < 16 ? short_block(bytes, count) : block(bytes, at);
    if (looks_for_tag && has_brace(sum)) return of_tagged(bytes, count, 0);
    for (; at < count; at += 16) {
        __m128i next = block(bytes + at, 16);
        if (looks_for_tag && has_brace(next)) return of_tagged(bytes, count, at);
        sum = fold(sum, X_192, X_128) ^ next;
    }
    return finish(sum);
}

/// The key's first brace is at `from` or behind it.
__attribute__((noinline)) static CARRYLESS int of_tagged(const uint8_t *key, size_t count, size_t from) {
    while (key[from] != '{') from++;
    size_t start = from + 1, end = start;
    while (end < count && key[end] != '}') end++;
    bool is_tag = end < count && end > start;
    return checksum(is_tag ? key + start : key, is_tag ? end - start : count, false);
}

static CARRYLESS int of_key(const uint8_t *key, size_t count) { return checksum(key, count, true); }

int coronet_slot_checksum(const void *key, size_t count) {
    return __builtin_cpu_supports("pclmul") && __builtin_cpu_supports("ssse3") ? of_key(key, count) : -1;
}
#else
int coronet_slot_checksum(const void *key, size_t count) {
    (void)key;
    (void)count;
    return -1;
}
#endif
