// io_uring: liburing 2.3 (Debian 12) or newer, and the names that newer kernels have added since.
#pragma once

#include <errno.h>
#include <fcntl.h>

// A liburing built against old kernel headers defines this structure itself, in conflict with the definition that Swift's
// Synchronization module imports. We do not use it.
#define futex_waitv coronet_unused_futex_waitv
struct futex_waitv;
#include <liburing.h>
#undef futex_waitv

// Names newer than liburing 2.3. They carry a prefix of ours because later headers declare the same names as
// macros or as enum members, and an #ifndef sees only the former. They may go with liburing >= 2.9.
enum {
    coronet_setup_no_sqarray = 1u << 16,   // 6.6: the kernel reads SQEs in ring order, no index array
    coronet_send_report_usage = 1u << 3,   // 6.2: a zero-copy send's notification says whether the kernel copied
    coronet_receive_bundle = 1u << 4,      // 6.10: one receive fills several provided buffers
    coronet_feature_bundles = 1u << 14,    // 6.10
    coronet_feature_min_wait = 1u << 15,   // 6.12: a wait for several completions that is content with one after a while
    coronet_enter_no_iowait = 1u << 7,     // 6.15: a waiting ring does not count as iowait
    coronet_feature_no_iowait = 1u << 17,  // 6.15
};

// Why: RWF_DSYNC is a macro with a cast, which Swift does not import, and RWF_DONTCACHE (6.14) is newer than the C
// library. Goes when it does.
enum { coronet_write_dsync = 2, coronet_write_dontcache = 0x80 };

// Why: O_DIRECT is a GNU name, which Swift does not see; its value differs between machines. Goes when it does.
enum { coronet_open_direct = __O_DIRECT };

// Why: SYNC_FILE_RANGE_WRITE is a GNU name, which Swift does not see. Goes when it does.
enum { coronet_begin_writeback = 2 };

// Why: IORING_OP_FTRUNCATE (6.9) is newer than liburing 2.3. Goes with liburing >= 2.6.
enum { coronet_op_ftruncate = 55 };
static inline void coronet_prep_ftruncate(struct io_uring_sqe *sqe, int file, long long length) {
    io_uring_prep_rw(coronet_op_ftruncate, sqe, file, NULL, 0, (unsigned long long)length);
}

// Why: IOSQE_ASYNC is a macro with a shift of an enum member, which Swift does not import. Goes when it does.
enum { coronet_submit_async = IOSQE_ASYNC, coronet_submit_skip_success = IOSQE_CQE_SKIP_SUCCESS };
enum { coronet_submit_fixed_file = IOSQE_FIXED_FILE };

// Why: since liburing 2.6 the prep helpers leave the fields that they do not use as they were.
static inline void coronet_clear_submission(struct io_uring_sqe *sqe) { __builtin_memset(sqe, 0, sizeof(*sqe)); }

// Why: newer headers declare io_uring_register_iowq_aff only under GNU extensions.
/// 0, or a negative errno.
static inline int coronet_place_workers(int ring, const void *cpu_set, unsigned size) {
    return io_uring_register((unsigned)ring, IORING_REGISTER_IOWQ_AFF, cpu_set, size);
}

// Why: the headers' own struct, io_uring_getevents_arg, has called `min_wait_micros` by two names. Goes with liburing >= 2.9.
/// What a wait is told.
struct coronet_wait_argument {
    unsigned long long signals;
    unsigned signals_size;
    unsigned min_wait_micros;
    unsigned long long timeout;
};

// Why: io_uring_enter2 declares a signal set where it takes a wait argument. Goes if Swift may pass that.
/// One enter that submits and waits. After `min_wait_micros` one completion is enough. `timeout_nanos` < 0 waits for ever.
/// Submissions taken, or a negative errno.
static inline int coronet_enter_and_wait(
    unsigned ring, unsigned submit, unsigned wait, unsigned min_wait_micros, unsigned flags,
    long long timeout_nanos) {
    struct __kernel_timespec timeout = {timeout_nanos / 1000000000, timeout_nanos % 1000000000};
    struct coronet_wait_argument argument = {0};
    argument.min_wait_micros = min_wait_micros;
    if (timeout_nanos >= 0) argument.timeout = (unsigned long)&timeout;
    return io_uring_enter2(
        ring, submit, wait, flags | IORING_ENTER_GETEVENTS | IORING_ENTER_EXT_ARG, (sigset_t *)&argument,
        sizeof(argument));
}

// Why: `buf_group` lies in a packed anonymous union of the SQE, which Swift cannot write in place.
// Goes when Swift imports packed anonymous unions.
static inline void coronet_select_buffer_group(struct io_uring_sqe *sqe, unsigned short group) {
    sqe->flags |= IOSQE_BUFFER_SELECT;
    sqe->buf_group = group;
}
