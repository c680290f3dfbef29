/*
 * Reports whether the store's format is raised, and when it will be.
 */
#ifndef ENGINE_DOCTOR_FORMAT_CHECK_H
#define ENGINE_DOCTOR_FORMAT_CHECK_H

#include "engine/common/base.h"

/* Sets the status and the detail. A shard leaves the raise to the check of home. */
enum ff_rc doctor_check_format(struct engine *, struct arena *, struct ff_check *,
                               struct ff_error *) MUST_USE;

#endif
