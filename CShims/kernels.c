// Most loops are written once, with the compiler's vector types, and compiled twice: for any processor, and for AVX2.
#include "kernels.h"

#include <stdbool.h>
#include <string.h>
#include <xxhash.h>

// Where the library has it, this header makes XXH3_64bits choose the processor's best vector instructions.
#if defined(__x86_64__) && __has_include(<xxh_x86dispatch.h>)
#include <xxh_x86dispatch.h>
#endif

enum { REGISTERS = 16384, DENSE_BYTES = 12288, HEADER_BYTES = 16 };

// These may lie at any address and alias anything.
typedef uint8_t u8x32 __attribute__((vector_size(32), aligned(1), may_alias));
typedef uint64_t u64x4 __attribute__((vector_size(32), aligned(1), may_alias));

#define INLINE static inline __attribute__((always_inline))

#if defined(__x86_64__)
#include <immintrin.h>

#define AVX2 __attribute__((target("avx2,popcnt")))
#define AVX512 __attribute__((target("avx512f,avx512vpopcntdq,popcnt")))

static bool uses_avx2(int level) {
    return level >= CORONET_LEVEL_AVX2 && __builtin_cpu_supports("avx2") && __builtin_cpu_supports("popcnt");
}
#else
#define AVX2

static bool uses_avx2(int level) {
    (void)level;
    return false;
}
#endif

// MARK: Bitmaps

INLINE size_t count_ones(const uint8_t *bytes, size_t count) {
    size_t ones = 0, done = 0;
    for (; done + 8 <= count; done += 8) {
        uint64_t word;
        memcpy(&word, bytes + done, 8);
        ones += (size_t)__builtin_popcountll(word);
    }
    for (; done < count; done++) ones += (size_t)__builtin_popcount(bytes[done]);
    return ones;
}

#if defined(__x86_64__)
// Looks up each half of a byte in a table (Mula, Kurz and Lemire, "Faster population counts using AVX2 instructions", 2018).
AVX2 static size_t count_ones_avx2(const uint8_t *bytes, size_t count) {
    const __m256i table = _mm256_broadcastsi128_si256(_mm_setr_epi8(0, 1, 1, 2, 1, 2, 2, 3, 1, 2, 2, 3, 2, 3, 3, 4));
    u64x4 sums = {0};
    size_t done = 0;
    for (; done + 256 <= count; done += 256) {
        u8x32 ones = {0};
        for (size_t part = 0; part < 256; part += 32) {
            const u8x32 next = *(const u8x32 *)(bytes + done + part);
            ones += (u8x32)_mm256_shuffle_epi8(table, (__m256i)(next & 15));
            ones += (u8x32)_mm256_shuffle_epi8(table, (__m256i)(next >> 4));
        }
        sums += (u64x4)_mm256_sad_epu8((__m256i)ones, _mm256_setzero_si256());
    }
    return sums[0] + sums[1] + sums[2] + sums[3] + count_ones(bytes + done, count - done);
}

AVX512 static size_t count_ones_avx512(const uint8_t *bytes, size_t count) {
    // A load that crosses a cache line costs two.
    size_t done = -(uintptr_t)bytes & 63;
    const size_t leading = count_ones(bytes, done);
    __m512i sums = _mm512_setzero_si512();
    for (; done + 64 <= count; done += 64) sums += _mm512_popcnt_epi64(_mm512_load_si512(bytes + done));
    return leading + (size_t)_mm512_reduce_add_epi64(sums) + count_ones(bytes + done, count - done);
}
#endif

size_t coronet_count_ones(int level, const void *bytes, size_t count) {
    if (count == 0) return 0;
#if defined(__x86_64__)
    if (level >= CORONET_LEVEL_AVX512 && count >= 512 && __builtin_cpu_supports("avx512vpopcntdq")) {
        return count_ones_avx512(bytes, count);
    }
    if (uses_avx2(level)) return count_ones_avx2(bytes, count);
#endif
    (void)level;
    return count_ones(bytes, count);
}

INLINE size_t count_leading(const uint8_t *bytes, size_t count, uint8_t byte) {
    const uint64_t filler = byte * UINT64_C(0x0101010101010101);
    size_t done = 0;
    for (; done + 128 <= count; done += 128) {
        const u64x4 *parts = (const u64x4 *)(bytes + done);
        const u64x4 others = (parts[0] ^ filler) | (parts[1] ^ filler) | (parts[2] ^ filler) | (parts[3] ^ filler);
        if (others[0] | others[1] | others[2] | others[3]) break;
    }
    while (done + 8 <= count && memcmp(bytes + done, &filler, 8) == 0) done += 8;
    while (done < count && bytes[done] == byte) done++;
    return done;
}

AVX2 static size_t count_leading_avx2(const uint8_t *bytes, size_t count, uint8_t byte) {
    return count_leading(bytes, count, byte);
}

size_t coronet_count_leading(int level, const void *bytes, size_t count, uint8_t byte) {
    return uses_avx2(level) ? count_leading_avx2(bytes, count, byte) : count_leading(bytes, count, byte);
}

// Stores an expression of `a` and `b`: 32 bytes at a time, then byte by byte.
#define COMBINE(of_vectors, of_bytes)                                                       \
    _Pragma("unroll 4") for (; done + 32 <= count; done += 32) {                            \
        const u8x32 a = *(const u8x32 *)(left + done), b = *(const u8x32 *)(right + done); \
        (void)a;                                                                            \
        *(u8x32 *)(target + done) = (of_vectors);                                           \
    }                                                                                       \
    _Pragma("clang loop vectorize(disable)") for (; done < count; done++) {                 \
        const uint8_t a = left[done], b = right[done];                                      \
        (void)a;                                                                            \
        target[done] = (uint8_t)(of_bytes);                                                 \
    }

INLINE void combine(int operation, uint8_t *target, const uint8_t *left, const uint8_t *right, size_t count) {
    size_t done = 0;
    switch (operation) {
    case CORONET_BITS_AND: COMBINE(a & b, a & b) break;
    case CORONET_BITS_OR: COMBINE(a | b, a | b) break;
    case CORONET_BITS_XOR: COMBINE(a ^ b, a ^ b) break;
    case CORONET_BITS_AND_NOT: COMBINE(a & ~b, a & ~b) break;
    case CORONET_BITS_NOT: COMBINE(~b, ~b) break;
    default: COMBINE(__builtin_elementwise_max(a, b), a > b ? a : b) break;
    }
}

AVX2 static void combine_avx2(int operation, uint8_t *target, const uint8_t *left, const uint8_t *right, size_t count) {
    combine(operation, target, left, right, count);
}

void coronet_combine(int level, int operation, void *target, const void *left, const void *right, size_t count) {
    (uses_avx2(level) ? combine_avx2 : combine)(operation, target, left, right, count);
}

// MARK: HyperLogLog

// Three bytes hold four registers.
static void merge_dense(uint8_t *registers, const uint8_t *dense, size_t groups) {
    for (size_t group = 0; group < groups; group++, dense += 3, registers += 4) {
        const uint32_t bits = dense[0] | (uint32_t)dense[1] << 8 | (uint32_t)dense[2] << 16;
        for (int part = 0; part < 4; part++) {
            const uint8_t value = bits >> 6 * part & 63;
            registers[part] = registers[part] > value ? registers[part] : value;
        }
    }
}

static void pack_dense(uint8_t *dense, const uint8_t *registers, size_t groups) {
    for (size_t group = 0; group < groups; group++, dense += 3, registers += 4) {
        dense[0] = (uint8_t)(registers[0] | registers[1] << 6);
        dense[1] = (uint8_t)(registers[1] >> 2 | registers[2] << 4);
        dense[2] = (uint8_t)(registers[2] >> 4 | registers[3] << 2);
    }
}

#if defined(__x86_64__)
typedef uint32_t u32x8 __attribute__((vector_size(32), aligned(1), may_alias));

// Eight groups a step, twelve bytes in each half of a vector. A step touches four bytes more, so the last one is scalar.
AVX2 static void merge_dense_avx2(uint8_t *registers, const uint8_t *dense) {
    // Three bytes become two words. Once the first is shifted, each has its two registers at bits 4 and 10.
    const __m256i spread = _mm256_broadcastsi128_si256(_mm_setr_epi8(0, 1, 1, 2, 3, 4, 4, 5, 6, 7, 7, 8, 9, 10, 10, 11));
#pragma unroll 4
    for (int step = 1; step < DENSE_BYTES / 24; step++, dense += 24, registers += 32) {
        const __m256i packed = _mm256_loadu2_m128i((const __m128i_u *)(dense + 12), (const __m128i_u *)dense);
        const u32x8 bits = (u32x8)_mm256_mullo_epi16(_mm256_shuffle_epi8(packed, spread), _mm256_set1_epi32(0x00010010));
        const u32x8 values = (bits >> 4 & 0x003F003F) | (bits >> 2 & 0x3F003F00);
        *(u8x32 *)registers = __builtin_elementwise_max(*(u8x32 *)registers, (u8x32)values);
    }
    merge_dense(registers, dense, 8);
}

AVX2 static void pack_dense_avx2(uint8_t *dense, const uint8_t *registers) {
    const __m256i close = _mm256_broadcastsi128_si256(_mm_setr_epi8(0, 1, 2, 4, 5, 6, 8, 9, 10, 12, 13, 14, -1, -1, -1, -1));
#pragma unroll 4
    for (int step = 1; step < DENSE_BYTES / 24; step++, dense += 24, registers += 32) {
        const u32x8 values = *(const u32x8 *)registers & 0x3F3F3F3F;
        const __m256i pairs = _mm256_maddubs_epi16((__m256i)values, _mm256_set1_epi16(0x4001));
        const __m256i packed = _mm256_shuffle_epi8(_mm256_madd_epi16(pairs, _mm256_set1_epi32(0x10000001)), close);
        _mm_storeu_si128((__m128i_u *)dense, _mm256_castsi256_si128(packed));
        _mm_storeu_si128((__m128i_u *)(dense + 12), _mm256_extracti128_si256(packed, 1));
    }
    pack_dense(dense, registers, 8);
}
#else
static void merge_dense_avx2(uint8_t *registers, const uint8_t *dense) { merge_dense(registers, dense, REGISTERS / 4); }
static void pack_dense_avx2(uint8_t *dense, const uint8_t *registers) { pack_dense(dense, registers, REGISTERS / 4); }
#endif

void coronet_merge_dense(int level, void *registers, const void *dense) {
    if (uses_avx2(level)) {
        merge_dense_avx2(registers, dense);
    } else {
        merge_dense(registers, dense, REGISTERS / 4);
    }
}

void coronet_pack_dense(int level, void *dense, const void *registers) {
    if (uses_avx2(level)) {
        pack_dense_avx2(dense, registers);
    } else {
        pack_dense(dense, registers, REGISTERS / 4);
    }
}

// Registers differ by little, so one pass of comparisons for each value that occurs beats one increment for each register.
INLINE void count_registers(uint16_t *histogram, const uint8_t *registers) {
    // A byte of the vectors counts at most 128 registers of a block.
    enum { BLOCK = 4096 };
    memset(histogram, 0, 64 * sizeof(*histogram));
    for (const uint8_t *block = registers; block < registers + REGISTERS; block += BLOCK) {
        const u8x32 *parts = (const u8x32 *)block;
        u8x32 least = parts[0];
        for (int part = 1; part < BLOCK / 32; part++) least = __builtin_elementwise_min(least, parts[part]);
        int left = BLOCK;
        for (uint8_t value = __builtin_reduce_min(least); left > 0 && value < 64; value++) {
            u8x32 even = {0}, odd = {0};
#pragma unroll 4
            for (int part = 0; part < BLOCK / 32; part += 2) {
                even -= (u8x32)(parts[part] == value);
                odd -= (u8x32)(parts[part + 1] == value);
            }
            const u64x4 equal = (u64x4)(even + odd);
            const u64x4 pairs = (equal & 0x00FF00FF00FF00FF) + (equal >> 8 & 0x00FF00FF00FF00FF);
            const uint16_t found = (uint16_t)((pairs[0] + pairs[1] + pairs[2] + pairs[3]) * 0x0001000100010001 >> 48);
            histogram[value] += found;
            left -= found;
        }
    }
}

AVX2 static void count_registers_avx2(uint16_t *histogram, const uint8_t *registers) {
    count_registers(histogram, registers);
}

void coronet_count_registers(int level, uint16_t histogram[64], const void *registers) {
    (uses_avx2(level) ? count_registers_avx2 : count_registers)(histogram, registers);
}

// A byte 01xxxxxx starts a code of two bytes, unless it is itself a second byte. Three such bytes in a row take two long runs of
// zeros side by side, which no server writes. Without them, two bytes of context tell what a byte is, and bytes can be summed in any order.
INLINE uint8_t looks_long(uint8_t byte) { return (byte & 0xC0) == 0x40; }
INLINE bool is_second(const uint8_t *byte) { return looks_long(byte[-1]) & !looks_long(byte[-2]); }

// The registers that these bytes stand for, or more than there are if they cannot be told.
INLINE int32_t sum_runs(const uint8_t *bytes, size_t count) {
    uint16_t low = 0, high = 0;
    uint8_t unclear = 0;
    for (const uint8_t *byte = bytes; byte < bytes + count; byte++) {
        const bool second = is_second(byte), first = looks_long(*byte) & !second;
        const uint8_t length = second ? *byte : first ? 0 : *byte >= 0x80 ? *byte & 3 : *byte;
        low += length + !first;
        high += first ? *byte & 63 : 0;
        unclear |= looks_long(byte[0]) & looks_long(byte[-1]) & looks_long(byte[-2]);
    }
    return unclear ? REGISTERS + 1 : low + 256 * high;
}

INLINE struct coronet_run find_run(const uint8_t *string, size_t count, int32_t index) {
    const struct coronet_run none = {-1, 0};
    if (count <= HEADER_BYTES || count > HEADER_BYTES + 2 * REGISTERS) return none;
    const uint8_t *last = string + count - 1;
    if (looks_long(string[HEADER_BYTES - 1]) || (looks_long(*last) && !is_second(last))) return none;
    struct coronet_run found = none;
    int32_t total = 0;
    for (size_t done = HEADER_BYTES; done < count; done += 64) {
        if (total <= index) found = (struct coronet_run){(int32_t)done, total};
        total += done + 64 <= count ? sum_runs(string + done, 64) : sum_runs(string + done, count - done);
    }
    if (total != REGISTERS || found.offset < 0) return none;
    if (is_second(string + found.offset)) {
        found.offset -= 1;
        found.first -= 256 * (string[found.offset] & 63);
    }
    return found;
}

AVX2 static struct coronet_run find_run_avx2(const uint8_t *string, size_t count, int32_t index) {
    return find_run(string, count, index);
}

struct coronet_run coronet_find_run(int level, const void *string, size_t count, int32_t index) {
    return uses_avx2(level) ? find_run_avx2(string, count, index) : find_run(string, count, index);
}

// MARK: XXH3

uint64_t coronet_xxh3(const void *input, size_t count) { return XXH3_64bits(input, count); }
