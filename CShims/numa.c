// Places memory through libnuma. The library is loaded by the first call here, not with the program: it tries a policy as soon as it
// is loaded, and a service's filter of system calls may end the process for that.
#include <dlfcn.h>
#include <errno.h>
#include <numa.h>
#include <numaif.h>
#include <pthread.h>

#include "CMemory.h"

static struct {
    __typeof__(numa_bitmask_alloc) *numa_bitmask_alloc;
    __typeof__(numa_bitmask_setbit) *numa_bitmask_setbit;
    __typeof__(numa_bitmask_free) *numa_bitmask_free;
    __typeof__(mbind) *mbind;
    __typeof__(set_mempolicy) *set_mempolicy;
    int is_loaded;
} libnuma;

#define LOAD(name) (libnuma.name = (__typeof__(libnuma.name))dlsym(library, #name))

static void load(void) {
    void *library = dlopen("libnuma.so.1", RTLD_NOW);
    libnuma.is_loaded = library && LOAD(numa_bitmask_alloc) && LOAD(numa_bitmask_setbit) && LOAD(numa_bitmask_free) && LOAD(mbind) &&
                        LOAD(set_mempolicy);
}

// NULL without the library.
static struct bitmask *mask_of(int node) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, load);
    if (!libnuma.is_loaded) return NULL;
    return libnuma.numa_bitmask_setbit(libnuma.numa_bitmask_alloc((unsigned)node + 1), (unsigned)node);
}

// Frees the mask of a call, and returns the call's errno value.
static int finish(long result, struct bitmask *mask) {
    const int failure = result == 0 ? 0 : errno;
    libnuma.numa_bitmask_free(mask);
    return failure;
}

// Both calls read one bit less of a mask than they are told.

int coronet_prefer_node(void *address, size_t count, int node, int moves) {
    struct bitmask *mask = mask_of(node);
    if (!mask) return ELIBACC;
    return finish(libnuma.mbind(address, count, MPOL_PREFERRED, mask->maskp, mask->size + 1, moves ? MPOL_MF_MOVE : 0), mask);
}

int coronet_prefer_node_for_this_thread(int node) {
    struct bitmask *mask = mask_of(node);
    if (!mask) return ELIBACC;
    return finish(libnuma.set_mempolicy(MPOL_PREFERRED, mask->maskp, mask->size + 1), mask);
}
