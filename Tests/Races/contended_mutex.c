// Tells ThreadSanitizer about the contended paths of Swift's Mutex. They lie in the Swift runtime, which is not
// instrumented, so all that a contended mutex guards would be reported as a race. `build` links this with --wrap.

#include <stdbool.h>
#include <stdint.h>

#define SWIFT_METHOD __attribute__((swiftcall))
#define SELF __attribute__((swift_context))
#define LOCK "$s15Synchronization12_MutexHandleV9_lockSlowyys6UInt32VF"
#define TRY_LOCK "$s15Synchronization12_MutexHandleV12_tryLockSlowSbyF"
#define UNLOCK "$s15Synchronization12_MutexHandleV11_unlockSlowyyF"

void __tsan_acquire(void *address);
void __tsan_release(void *address);

SWIFT_METHOD void real_lock(uint32_t thread, SELF void *mutex) __asm__("__real_" LOCK);
SWIFT_METHOD bool real_try_lock(SELF void *mutex) __asm__("__real_" TRY_LOCK);
SWIFT_METHOD void real_unlock(SELF void *mutex) __asm__("__real_" UNLOCK);
SWIFT_METHOD void wrapped_lock(uint32_t thread, SELF void *mutex) __asm__("__wrap_" LOCK);
SWIFT_METHOD bool wrapped_try_lock(SELF void *mutex) __asm__("__wrap_" TRY_LOCK);
SWIFT_METHOD void wrapped_unlock(SELF void *mutex) __asm__("__wrap_" UNLOCK);

SWIFT_METHOD void wrapped_lock(uint32_t thread, SELF void *mutex) {
    real_lock(thread, mutex);
    __tsan_acquire(mutex);
}

SWIFT_METHOD bool wrapped_try_lock(SELF void *mutex) {
    bool is_locked = real_try_lock(mutex);
    if (is_locked) __tsan_acquire(mutex);
    return is_locked;
}

SWIFT_METHOD void wrapped_unlock(SELF void *mutex) {
    __tsan_release(mutex);
    real_unlock(mutex);
}
