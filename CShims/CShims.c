// What needs the C library's GNU extensions, which the headers must not switch on (see CShims.h).
#define _GNU_SOURCE 1

#include <errno.h>
#include <pthread.h>
#include <sched.h>
#include <stdint.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "CMemory.h"
#include "CShims.h"

int coronet_pin_this_thread(int cpu) {
    if (cpu < 0 || cpu >= CPU_SETSIZE) return EINVAL;
    cpu_set_t set;
    CPU_ZERO(&set);
    CPU_SET(cpu, &set);
    return pthread_setaffinity_np(pthread_self(), sizeof(set), &set);
}

int coronet_get_affinity(int thread, int *cpus) {
    cpu_set_t set;
    if (sched_getaffinity(thread, sizeof(set), &set) != 0) return -1;
    const int count = CPU_COUNT(&set);
    for (int cpu = 0, found = 0; found < count; cpu++) {
        if (CPU_ISSET(cpu, &set)) cpus[found++] = cpu;
    }
    return count;
}

int coronet_thread_id(void) { return gettid(); }

void coronet_name_this_thread(const char *name) {
    char kept[16] = {0};
    strncpy(kept, name, sizeof(kept) - 1);
    pthread_setname_np(pthread_self(), kept);
}

int coronet_set_slice(unsigned long long nanos) {
    struct {
        uint32_t size, policy;
        uint64_t flags;
        int32_t nice;
        uint32_t priority;
        uint64_t runtime, deadline, period;
    } attributes = {0};
    if (syscall(SYS_sched_getattr, 0, &attributes, sizeof(attributes), 0) != 0) return errno;
    // Other policies mean something else by a runtime.
    if (attributes.policy != SCHED_OTHER) return 0;
    attributes.size = sizeof(attributes);
    // The first flag: threads that this one makes (the ring's workers) get the usual slice.
    attributes.flags |= 1;
    attributes.runtime = nanos;
    return syscall(SYS_sched_setattr, 0, &attributes, 0) == 0 ? 0 : errno;
}

int coronet_cpu_limit(void) { return CPU_SETSIZE; }

#if defined(__x86_64__)
#include <immintrin.h>

typedef long long lanes __attribute__((vector_size(16)));
typedef long long wide_lanes __attribute__((vector_size(32)));

#define FOLDING __attribute__((target("pclmul,sse2")))
#define FOLDING_WIDE __attribute__((target("vpclmulqdq,avx2,pclmul")))

FOLDING static lanes load16(const uint8_t *bytes) {
    lanes found;
    memcpy(&found, bytes, 16);
    return found;
}

// Moves sixteen bytes over a distance: each half times the power of x that the other half's distance makes of it.
FOLDING static lanes fold(lanes state, lanes powers) {
    return (lanes)__builtin_ia32_pclmulqdq128(state, powers, 0x00) ^ (lanes)__builtin_ia32_pclmulqdq128(state, powers, 0x11);
}

// Parts of sixteen bytes that follow each other become one, and the whole ones behind them join it.
FOLDING static struct coronet_folded join(const lanes *parts, int number, const uint8_t *bytes, size_t done, size_t count) {
    // x^(d+63) and x^(d-1) modulo the polynomial, reflected, for a distance d of 128 bits; below for others. (One power
    // less than the distance: the product of two reflected numbers comes out shifted by one.)
    const lanes near = {(long long)0xd9d7be7d505da32c, (long long)0x381d0015c96f4444};
    lanes all = parts[0];
    for (int index = 1; index < number; index++) all = fold(all, near) ^ parts[index];
    for (; done + 16 <= count; done += 16) all = fold(all, near) ^ load16(bytes + done);
    return (struct coronet_folded){done, (uint64_t)all[0], (uint64_t)all[1]};
}

FOLDING static struct coronet_folded fold_all(const uint8_t *bytes, size_t count, uint64_t sum) {
    // 512 bits.
    const lanes far = {(long long)0xaf86efb16d9ab4fb, (long long)0xf49784a634f014e4};
    lanes parts[4];
    memcpy(parts, bytes, 64);
    parts[0] ^= (lanes){(long long)sum, 0};
    size_t done = 64;
    for (; done + 64 <= count; done += 64) {
        for (int index = 0; index < 4; index++) {
            parts[index] = fold(parts[index], far) ^ load16(bytes + done + 16 * index);
        }
    }
    return join(parts, 4, bytes, done, count);
}

FOLDING_WIDE static wide_lanes load32(const uint8_t *bytes) {
    wide_lanes found;
    memcpy(&found, bytes, 32);
    return found;
}

// The same, thirty-two bytes at a time: twice as fast and more.
FOLDING_WIDE static struct coronet_folded fold_all_wide(const uint8_t *bytes, size_t count, uint64_t sum) {
    // 1024 bits.
    const long long low = (long long)0xcc26fa7c57f8054c, high = (long long)0x768361524d29ed0b;
    const wide_lanes far = {low, high, low, high};
    wide_lanes parts[4];
    memcpy(parts, bytes, 128);
    parts[0] ^= (wide_lanes){(long long)sum, 0, 0, 0};
    size_t done = 128;
    for (; done + 128 <= count; done += 128) {
        for (int index = 0; index < 4; index++) {
            const __m256i part = (__m256i)parts[index], powers = (__m256i)far;
            wide_lanes moved = (wide_lanes)_mm256_clmulepi64_epi128(part, powers, 0x00)
                ^ (wide_lanes)_mm256_clmulepi64_epi128(part, powers, 0x11);
            parts[index] = moved ^ load32(bytes + done + 32 * index);
        }
    }
    lanes all[8];
    memcpy(all, parts, sizeof(all));
    return join(all, 8, bytes, done, count);
}

struct coronet_folded coronet_crc64_fold(const void *bytes, size_t count, uint64_t sum) {
    if (count < 64 || !__builtin_cpu_supports("pclmul")) return (struct coronet_folded){0, 0, 0};
    if (count >= 256 && __builtin_cpu_supports("vpclmulqdq") && __builtin_cpu_supports("avx2")) {
        return fold_all_wide(bytes, count, sum);
    }
    return fold_all(bytes, count, sum);
}
#else
struct coronet_folded coronet_crc64_fold(const void *bytes, size_t count, uint64_t sum) {
    return (struct coronet_folded){0, 0, 0};
}
#endif
