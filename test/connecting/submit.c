/*
 * A driver of store_urls.py. usage: c_submit [STORE]
 */
#include <flowfabric/flowfabric.h>
#include <stdio.h>

int main(int argc, char **argv) {
  struct ff_submit_args args = FF_ARGS(submit);
  struct ff_engine *engine = NULL;
  struct ff_error error;
  args.execution_kind = ff_text("probe");
  args.lane_id = ff_text("default");
  bool failed = ff_open(argc > 1 ? argv[1] : NULL, NULL, &engine, &error) ||
                ff_submit(engine, &args, NULL, &error);
  if (failed) fprintf(stderr, "%s\n", error.detail);
  ff_close(engine);
  return failed;
}
