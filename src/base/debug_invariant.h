/*
 * An INVARIANT for hot paths, which only debug builds evaluate.
 *
 * Like INVARIANT, it is for the code's own rules, and never for conditions that stored data or a client could violate.
 */
#ifndef BASE_DEBUG_INVARIANT_H
#define BASE_DEBUG_INVARIANT_H

#include "base/base.h"

#ifdef FF_DEBUG_PURITY
#define DEBUG_INVARIANT(condition) INVARIANT(condition)
#else
#define DEBUG_INVARIANT(condition) ((void)0)
#endif

#endif
