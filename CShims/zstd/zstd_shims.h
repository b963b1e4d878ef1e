// The stable interface of libzstd, and its dictionary trainer.
#pragma once
#include <zdict.h>
#include <zstd.h>
