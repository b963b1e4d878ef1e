// The hash slot of a key, sixteen bytes a step.
#pragma once

#include <stddef.h>

// Why: the carry-less multiplication has no spelling in Swift. Goes when it gets one.
/// The CRC-16/XMODEM of the key's hash tag, or of all of it; -1 if the processor cannot. Reads no byte outside the key.
int coronet_slot_checksum(const void *key, size_t count);
