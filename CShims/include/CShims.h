// The C the house stands on: what Swift cannot call by itself, and nothing more.
//
// Most shims are a static inline of a few lines; what needs GNU extensions or vector instructions is compiled in
// CShims.c. Above each stands why it exists and when it may go. Everything else of liburing and the C library is called from Swift
// directly: this header only makes those names visible.
#pragma once

// First of all: it settles which extensions the C library shows. liburing.h asks for the GNU ones, under which
// a few structures of the C library get other member names than Swift's Glibc module saw, and no Swift file
// could import both. What needs GNU extensions is compiled in CShims.c.
#include <features.h>

#include "ring.h"
#include "cpu.h"
#include "linux_calls.h"
#include "sockets.h"
#include "cycles.h"
#include "checksum.h"
#include "slot.h"
#include "kernels.h"
#include "crash_report.h"

// malloc_trim: the Glibc module leaves this header out.
#include <malloc.h>

// The strings of snapshot files: Debian's liblzf, called directly.
#include <liblzf/lzf.h>
