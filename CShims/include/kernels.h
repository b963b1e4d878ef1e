// Loops over many bytes, for bitmaps, HyperLogLogs and DIGEST.
//
// Why: Swift cannot compile a function for several instruction sets and choose one at run time. Goes when it can.
// Each function uses the best instructions that the processor has, up to `level`; all levels give the same results.
#pragma once

#include <stddef.h>
#include <stdint.h>

enum {
    CORONET_LEVEL_PORTABLE,
    CORONET_LEVEL_AVX2,
    CORONET_LEVEL_AVX512,
};

enum {
    CORONET_BITS_AND,
    CORONET_BITS_OR,
    CORONET_BITS_XOR,
    /// left & ~right
    CORONET_BITS_AND_NOT,
    /// ~right
    CORONET_BITS_NOT,
    /// The larger byte.
    CORONET_BITS_MAX,
};

/// How many bits are one.
size_t coronet_count_ones(int level, const void *bytes, size_t count);

/// How many bytes at the start equal `byte`.
size_t coronet_count_leading(int level, const void *bytes, size_t count, uint8_t byte);

/// target = left `operation` right. The target may be `left` itself, and overlaps nothing else.
void coronet_combine(int level, int operation, void *target, const void *left, const void *right, size_t count);

/// Raises 16,384 registers of one byte to those of a dense HyperLogLog: 12,288 bytes, 6 bits each, lowest bit first.
void coronet_merge_dense(int level, void *registers, const void *dense);

/// The reverse: packs 16,384 registers, which are below 64, into 12,288 bytes.
void coronet_pack_dense(int level, void *dense, const void *registers);

/// Counts how many of 16,384 registers, which are below 64, have each value.
void coronet_count_registers(int level, uint16_t histogram[64], const void *registers);

/// A run of a sparse HyperLogLog: where its code starts, and its first register.
struct coronet_run {
    int32_t offset, first;
};

/// A run that starts at or less than 66 bytes before the run of register `index`. The 16-byte header is part of `string`.
/// The offset is -1 unless the runs cover exactly 16,384 registers; it may also be -1 if two long runs of zeros follow each other.
struct coronet_run coronet_find_run(int level, const void *string, size_t count, int32_t index);

/// The 64-bit XXH3 hash of libxxhash, with seed 0 and the default secret.
uint64_t coronet_xxh3(const void *input, size_t count);
