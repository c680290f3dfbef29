/*
 * edit_schedule: changes some fields of a schedule.
 */
#ifndef ENGINE_COMPOSITE_EDIT_SCHEDULE_H
#define ENGINE_COMPOSITE_EDIT_SCHEDULE_H

#include "engine/executor/operations.h"

composite_direct_fn edit_schedule_run;

#endif
