/*
 * The settings that concern a whole store: their names, their values as text, and what a process asks for.
 *
 * Every value is a number, and a larger one stores more data or waits longer. So processes that disagree can use the
 * largest value, whatever the order in which they start. A process that doesn't set a retention asks for its default,
 * until set_config chooses a value.
 */
#ifndef BASE_STORE_SETTINGS_H
#define BASE_STORE_SETTINGS_H

#include "base/base.h"
#include "flowfabric/engine.h"

enum store_setting {
  SETTING_RETENTION,
  SETTING_EVENT_RETENTION,
  SETTING_AUDIT_RETENTION, /* the last of the retentions */
  SETTING_AUDITS_SUBMISSIONS,
  SETTING_RENEWAL_EVENTS,
  SETTING_RECLAIM_DELAY,
  STORE_SETTINGS
};

#define SETTING_UNSET INT64_C(-1)
enum { STORE_RETENTIONS = SETTING_AUDIT_RETENTION + 1 };

struct store_setting_info {
  const char *variable;
  const char *row; /* the name of its record, and its name in read_config */
  int64_t default_value;
  int64_t min_ms; /* SETTING_UNSET if the setting accepts only its words */
  struct {
    const char *text;
    int64_t value;
  } words[2];
  const char *expected; /* completes "must be" */
};
extern const struct store_setting_info store_setting_infos[STORE_SETTINGS];

/* Returns STORE_SETTINGS for any other variable. */
enum store_setting store_setting_find(struct ff_str variable);
bool store_setting_parse(enum store_setting, struct ff_str text, int64_t *value) MUST_USE;
struct ff_str store_setting_format(enum store_setting, int64_t value, struct arena *);

/* The values in the options, or else in the environment, or else SETTING_UNSET. Errors: config. */
enum ff_rc store_settings_requested(const struct ff_open_options *, int64_t values[STORE_SETTINGS],
                                    struct ff_error *) MUST_USE;
/* Whether a process saves this value in the store. One without scanners saves nothing below the default, so that a
 * single command in a shell with test settings can't make a production store delete its runs. */
bool store_setting_is_shared(enum store_setting, int64_t value, bool runs_scanners);
/* The default for the data that is stored longest. For runs, those are the failed ones. */
int64_t store_setting_longest_default(enum store_setting);
/* The warning for a process that asks for less than the store has. `stored` is SETTING_UNSET for the default. */
struct ff_str store_setting_describe_conflict(enum store_setting, int64_t requested, int64_t stored,
                                              struct arena *);

#endif
