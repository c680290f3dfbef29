/*
 * The arguments of the internal steps for the settings of a whole store (op/store_settings.c).
 */
#ifndef OP_ARGS_SETTINGS_H
#define OP_ARGS_SETTINGS_H

#include "base/store_settings.h"

struct read_settings_args {
  uint32_t size;
};
struct read_settings_result {
  struct ff_memory *memory;
  int64_t values[STORE_SETTINGS]; /* SETTING_UNSET if none is saved */
  uint32_t wanted_defaults; /* a bit for each retention whose default a process has asked for */
  uint32_t chosen;          /* a bit for each retention that set_config has saved */
};

struct save_setting_args {
  enum store_setting setting;
  int64_t value; /* SETTING_UNSET deletes the saved value */
  bool only_raise;
  uint32_t wanted_defaults; /* to add */
};
struct save_setting_result {
  struct ff_memory *memory;
};

#endif
