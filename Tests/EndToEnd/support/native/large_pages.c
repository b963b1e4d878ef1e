// Preloaded: reports pages of PAGE bytes, and handles MADV_DONTNEED as a kernel with such pages does.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdint.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

int getpagesize(void) { return PAGE; }

long sysconf(int name) {
    long (*next)(int) = dlsym(RTLD_NEXT, "sysconf");
    return name == _SC_PAGESIZE ? PAGE : next(name);
}

int madvise(void *start, size_t count, int advice) {
    if (advice != MADV_DONTNEED) return syscall(SYS_madvise, start, count, advice);
    if ((uintptr_t)start % PAGE == 0) return syscall(SYS_madvise, start, count + (-count % PAGE), advice);
    errno = EINVAL;
    return -1;
}
