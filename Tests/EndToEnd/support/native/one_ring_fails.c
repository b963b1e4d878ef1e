// Preloaded: io_uring_setup fails for the second core only, as when the locked-memory limit runs out.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <string.h>
#include <sys/prctl.h>

int io_uring_setup(unsigned entries, void *parameters) {
    int (*next)(unsigned, void *) = dlsym(RTLD_NEXT, "io_uring_setup");
    char thread[16] = "";
    prctl(PR_GET_NAME, thread);
    return strcmp(thread, "core-1") == 0 ? -ENOMEM : next(entries, parameters);
}
