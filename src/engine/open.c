/*
 * Opens an engine of either kind. Its table connects the executor to the operations of the higher levels.
 */
#include "engine/admin.h"
#include "engine/background/key_lookup.h"
#include "engine/background/sample.h"
#include "engine/background/shared_count.h"
#include "engine/boot.h"
#include "engine/trait/repair.h"
#include "engine/composite/cancel_flow.h"
#include "engine/composite/commands.h"
#include "engine/composite/composite.h"
#include "engine/composite/discard.h"
#include "engine/composite/edit_schedule.h"
#include "engine/composite/erase.h"
#include "engine/composite/retention.h"
#include "engine/composite/signal_run.h"
#include "engine/composite/tasks.h"
#include "engine/doctor/doctor.h"
#include "engine/engine.h"
#include "engine/executor/prefetch.h"
#include "engine/executor/settings.h"
#include "engine/executor/stats.h"
#include "engine/executor/warm_up.h"
#include "engine/migrate/migrate.h"
#include "engine/migrate/raise.h"
#include "engine/search/search.h"
#include "engine/shards/front.h"
#include "engine/shards/membership.h"
#include "engine/shards/open.h"

static const struct composite composites[OP_CALL_COUNT] = {
    [OP_create_execution] = {.build = build_create, .finish = finish_create},
    [OP_submit] = {.build = build_create, .finish = finish_create},
    [OP_start_child] = {.build = build_start_child, .finish = finish_create},
    [OP_put_schedule] = {.build = build_put_schedule, .finish = finish_create},
    [OP_create_flow_graph] = {.build = build_graph, .finish = finish_create},
    [OP_create_executions] = {.build = build_create_many, .finish = finish_create_many},
    [OP_submit_many] = {.build = build_submit_many, .finish = finish_submit_many},
    [OP_create_budget] = {.build = build_create_budget, .finish = finish_create},
    [OP_claim] = {.build = build_claim, .finish = finish_claim},
    [OP_claim_task] = {.build = build_claim_task, .finish = finish_claim_task},
    [OP_claim_tasks] = {.build = build_claim_tasks, .finish = finish_claim_tasks},
    [OP_complete_and_claim] = {.build = build_complete_and_claim, .finish = finish_claim_task},
    [OP_renew_many] = {.build = build_renew_many, .finish = finish_renew_many},
    [OP_worker_commands] = {.build = commands_build, .finish = commands_finish},
    [OP_complete_many] = {.build = build_complete_many, .finish = finish_complete_many},
    [OP_fail_many] = {.build = build_fail_many, .finish = finish_fail_many},
    [OP_deliver_signals] = {.build = build_deliver_signals, .finish = finish_deliver_signals},
    [OP_signal_run] = {.build = signal_run_build, .finish = signal_run_finish},
    [OP_edit_schedule] = {.direct = edit_schedule_run},
    [OP_discard_runs] = {.direct = discard_runs_run},
    [OP_erase_run] = {.direct = erase_run_run},
    [OP_erase_subject] = {.direct = erase_subject_run},
    [OP_finish_erasures] = {.direct = finish_erasures_run},
    [OP_find_orphaned_runs] = {.direct = find_orphaned_runs_run},
    [OP_trim_retention] = {.direct = trim_retention_run},
    [OP_worker_register] = {.build = register_tasks_build, .finish = register_tasks_finish},
    [OP_renew_worker] = {.build = renew_worker_build, .finish = renew_worker_finish},
    [OP_retire_worker] = {.direct = retire_worker_run},
    [OP_cascade_completion] = {.direct = cascade_completion_run},
    [OP_drain_sibling_cancel_group] = {.direct = drain_sibling_cancel_group_run},
    [OP_reconcile_execution_index] = {.direct = reconcile_execution_index_run},
    [OP_cancel_flow] = {.direct = cancel_flow_run},
    [OP_cancel_flow_header] = {.direct = cancel_flow_header_run},
    [OP_capabilities] = {.direct = capabilities_run},
    [OP_prepare] = {.direct = prepare_run},
    [OP_read_config] = {.direct = read_config_run},
    [OP_set_config] = {.direct = set_config_run},
    [OP_list_scanners] = {.direct = list_scanners_run},
    [OP_run_scanner] = {.direct = run_scanner_run},
    [OP_ping] = {.direct = ping_run},
    [OP_doctor] = {.direct = doctor_run},
    [OP_search] = {.direct = search_run, .hand_off = search_takes},
    [OP_find_executions] = {.has_missed = key_lookup_has_missed,
                            .catch_up = key_lookup_create_waiting_runs},
    [OP_resolve_run] = {.has_missed = key_lookup_has_missed,
                        .catch_up = key_lookup_create_waiting_runs},
    [OP_describe_execution] = {.has_missed = key_lookup_has_missed,
                               .catch_up = key_lookup_create_waiting_runs},
    [OP_describe_run] = {.has_missed = key_lookup_has_missed,
                         .catch_up = key_lookup_create_waiting_runs},
    [OP_query_executions] = {.direct = search_list_runs,
                             .is_direct = search_is_needed,
                             .hand_off = search_takes,
                             .has_missed = key_lookup_has_missed,
                             .catch_up = key_lookup_create_waiting_runs},
    [OP_engine_stats] = {.direct = engine_stats_run, .ahead = sample_refresh},
    [OP_count_runs] = {.direct = count_runs_run,
                       .ahead = count_runs_ahead_of_call,
                       .hand_off = search_takes},
    [OP_count_stuck_runs] = {.direct = count_stuck_runs_run,
                             .ahead = count_stuck_runs_ahead_of_call},
    [OP_read_stats] = {.direct = read_stats_run},
};

/* If the store has a layout of shards, the engine becomes its home. */
static enum ff_rc boot_engine(struct engine *e, struct ff_str url, struct ff_error *error) {
  TRY(engine_open_store(e, url, error));
  enum ff_rc migrated = migrate_add_parts(e, &(bool){false}, error);
  if (migrated == FF_OK || engine_url_says(url, "mode=ro"))
    TRY(shards_reject_emptied_home(e, url, error));
  TRY(migrated);
  TRY(engine_open_sessions(e, url, error));
  if (e->is_writable) TRY(shards_create_layout(e, error));
  TRY(engine_check_deployment(e, error));
  TRY(shards_read_layout(e, error));
  if (config_is_home(&e->config)) {
    prefetch_end(e);
    TRY(warm_up_before_start(e, error));
  }
  TRY(settings_open(e, error));
  return engine_seed(e, error);
}

static enum ff_rc migrate_and_start(struct engine *e, struct ff_error *error) {
  bool is_migrating;
  TRY(migrate_is_pending(e, &is_migrating, error));
  TRY(migrate_finish(e, is_migrating, error));
  TRY(engine_start(e, error));
  raise_start(e);
  return FF_OK;
}

enum ff_rc engine_open(struct ff_str url, const struct engine_options *options, struct engine **out,
                       struct ff_error *error) {
  struct engine *e = engine_new(options, composites);
  enum ff_rc rc = boot_engine(e, url, error);
  if (rc == FF_OK && config_is_home(&e->config)) return shards_open(e, url, out, error);
  if (rc == FF_OK) rc = migrate_and_start(e, error);
  *out = rc == FF_OK ? e : NULL;
  if (rc != FF_OK) engine_close(e);
  return rc;
}
