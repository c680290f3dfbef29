/*
 * ff init: the beginning of a project of one's own, small enough to be read at once.
 *
 * It only ever makes new files: when one of them exists, none is written.
 */
#include "cli/args.h"
#include "cli/output/out.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static const char worker_c[] =
    "#include <flowfabric/flowfabric.h>\n"
    "#include <signal.h>\n"
    "#include <stdio.h>\n"
    "#include <stdlib.h>\n"
    "\n"
    "static struct ff_runtime *runtime;\n"
    "\n"
    "static void stop(int number) {\n"
    "  (void)number;\n"
    "  ff_runtime_stop(runtime, 10000); /* handlers get 10 seconds to finish */\n"
    "}\n"
    "\n"
    "static int order(struct ff_job *job, void *user) {\n"
    "  struct ff_step_run *charge = NULL;\n"
    "  bool approved;\n"
    "  (void)user;\n"
    "  while (ff_job_step(job, \"charge\", NULL, &charge)) {\n"
    "    /* Give your payment API charge->effect_key as its idempotency key. */\n"
    "    printf(\"charging %.*s\\n\", FF_SHOW(ff_job_task(job)->input_payload));\n"
    "    ff_step_save(charge, (struct ff_bytes){\"receipt-1\", 9});\n"
    "  }\n"
    "  if (!charge->done) return 1;\n"
    "  if (!ff_job_sleep(job, \"cool-off\", 1000)) return 0;\n"
    "  if (!ff_job_approval(job, \"ship\", \"Ship this order?\", 0, &approved)) return 0;\n"
    "  if (approved) ff_job_result(job, charge->result);\n"
    "  else ff_job_fail(job, FF_failure_class_permanent, NULL, \"the order was rejected\");\n"
    "  return 0;\n"
    "}\n"
    "\n"
    "/* Runs if the order fails, times out or is cancelled. */\n"
    "static int refund(struct ff_job *job, void *user) {\n"
    "  const char *undoes[] = {\"charge\", NULL};\n"
    "  struct ff_step_run *step = NULL;\n"
    "  struct ff_bytes receipt;\n"
    "  (void)user;\n"
    "  if (!ff_job_failed_step(job, \"charge\", NULL, &receipt)) return 0;\n"
    "  while (ff_job_undo(job, \"refund\", NULL, undoes, &step)) {\n"
    "    if (receipt.ptr) printf(\"refunding %.*s\\n\", FF_SHOW(receipt));\n"
    "    else puts(\"refunding any charge of this order\"); /* a crash can lose the receipt */\n"
    "    ff_step_save(step, receipt);\n"
    "  }\n"
    "  return !step->done;\n"
    "}\n"
    "\n"
    "int main(void) {\n"
    "  const char *url = getenv(\"FF_URL\") ? getenv(\"FF_URL\") : \"sqlite:shop.db\";\n"
    "  const struct ff_task_spec *task =\n"
    "      FF_TASK(.name = \"order\", .run = order, .after_failure = refund);\n"
    "  struct ff_open_options store = FF_OPEN_OPTIONS_INIT;\n"
    "  struct ff_runtime_options worker = FF_RUNTIME_OPTIONS_INIT;\n"
    "  struct ff_engine *engine = NULL;\n"
    "  struct ff_error error;\n"
    "  store.share = true; /* lets ff and other programs use the file too */\n"
    "  setvbuf(stdout, NULL, _IOLBF, 0);\n"
    "  bool failed = ff_open(url, &store, &engine, &error) ||\n"
    "                ff_runtime_new(engine, &worker, &runtime, &error) ||\n"
    "                ff_runtime_task(runtime, task, &error);\n"
    "  if (!failed) {\n"
    "    signal(SIGINT, stop);\n"
    "    signal(SIGTERM, stop);\n"
    "    puts(\"waiting for orders\");\n"
    "    failed = ff_runtime_run(runtime, &error);\n"
    "    signal(SIGINT, SIG_IGN);\n"
    "    signal(SIGTERM, SIG_IGN);\n"
    "  }\n"
    "  if (failed) fprintf(stderr, \"%s: %s\\n\", ff_code_name(error.code), error.detail);\n"
    "  ff_runtime_free(runtime);\n"
    "  ff_close(engine);\n"
    "  return failed;\n"
    "}\n";

static const char makefile[] =
    "CFLAGS ?= -O2 -Wall -Wextra\n"
    "\n"
    "worker: worker.c\n"
    "\t$(CC) $(CFLAGS) $< $$(pkg-config --cflags --libs flowfabric) $(LDFLAGS) -o $@\n"
    "\n"
    "clean:\n"
    "\trm -f worker\n"
    ".PHONY: clean\n";

static const char readme[] =
    "# A FlowFabric worker\n"
    "\n"
    "Build and start the worker. It runs until you press Ctrl-C, and stores its runs in\n"
    "shop.db. Set FF_URL to use another store or a server.\n"
    "\n"
    "    make && ./worker\n"
    "\n"
    "In a second terminal in this folder, submit an order, approve it and read its result:\n"
    "\n"
    "    export FF_URL=sqlite:shop.db\n"
    "    ff submit order visa --key order-1\n"
    "    ff send order-1 ship yes\n"
    "    ff wait order-1 && ff result order-1\n"
    "\n"
    "Send `no` instead of `yes` to see the refund.\n";

static const char shop_py[] =
    "from flowfabric import App, Task\n"
    "\n"
    "app = App(\"shop.db\")  # a SQLite file, or the URL of a server\n"
    "\n"
    "\n"
    "def charge(card: str, cents: int) -> str:\n"
    "    return f\"paid {cents} with {card}\"\n"
    "\n"
    "\n"
    "@app.task(retries=5, timeout=\"10m\")\n"
    "def order(task: Task, card: str, cents: int) -> str:\n"
    "    # A step runs at least once. After its result is saved, a retry reuses it.\n"
    "    receipt = task.step(\"charge\", charge, card, cents)\n"
    "    task.step(\"mail\", print, receipt)\n"
    "    return receipt\n"
    "\n"
    "\n"
    "if __name__ == \"__main__\":\n"
    "    with app.worker():  # finishes running tasks on SIGTERM\n"
    "        print(order.options(key=\"order-7\").run(\"visa\", 4200))\n";

static const char shop_mts[] =
    "import { App } from \"flowfabric\";\n"
    "\n"
    "const app = new App(\"shop.db\"); // a SQLite file, or the URL of a server\n"
    "\n"
    "type Order = { card: string; cents: number };\n"
    "\n"
    "async function charge({ card, cents }: Order) {\n"
    "  return `paid ${cents} with ${card}`;\n"
    "}\n"
    "\n"
    "const order = app.task(\"order\", { retries: 5 }, async (task, input: Order) => {\n"
    "  // A step runs at least once. After its result is saved, a retry reuses it.\n"
    "  const receipt = await task.step(\"charge\", () => charge(input));\n"
    "  await task.step(\"mail\", () => console.log(`mailing: ${receipt}`));\n"
    "  return receipt;\n"
    "});\n"
    "\n"
    "await app.worker(); // finishes running tasks on SIGTERM\n"
    "console.log(await order.run({ card: \"visa\", cents: 4200 }, { key: \"order-7\" }));\n"
    "await app.close();\n";

/* Only the programs of a release know where the Go module is hosted. */
#ifdef FF_GO_MODULE
#define GO_REPLACE_COMMAND ""
#else
#define FF_GO_MODULE "flowfabric"
#define GO_REPLACE_COMMAND "go mod edit -replace flowfabric=/path/to/clone/sdk/go && "
#endif

static const char main_go[] =
    "package main\n"
    "\n"
    "import (\n"
    "\t\"context\"\n"
    "\t\"fmt\"\n"
    "\t\"log\"\n"
    "\n"
    "\t\"" FF_GO_MODULE
    "\"\n"
    ")\n"
    "\n"
    "type Order struct {\n"
    "\tCard  string `json:\"card\"`\n"
    "\tCents int    `json:\"cents\"`\n"
    "}\n"
    "\n"
    "var orderTask = flowfabric.NewTask(\"order\", &flowfabric.TaskOptions{Retries: 5}, process)\n"
    "\n"
    "func process(ctx context.Context, order Order) (string, error) {\n"
    "\t// A step runs at least once. After its result is saved, a retry reuses it.\n"
    "\treturn flowfabric.Step(ctx, \"charge\", func(ctx context.Context) (string, error) {\n"
    "\t\treturn fmt.Sprintf(\"paid %d with %s\", order.Cents, order.Card), nil\n"
    "\t})\n"
    "}\n"
    "\n"
    "func main() {\n"
    "\tctx := context.Background()\n"
    "\tclient, err := flowfabric.Open(\"shop.db\", nil) // or a database or server URL\n"
    "\tif err != nil {\n"
    "\t\tlog.Fatal(err)\n"
    "\t}\n"
    "\tdefer client.Close() // finishes running tasks\n"
    "\n"
    "\tconfig := flowfabric.WorkerConfig{Tasks: []flowfabric.AnyTask{orderTask}}\n"
    "\tif _, err := client.StartWorker(ctx, config); err != nil {\n"
    "\t\tlog.Fatal(err)\n"
    "\t}\n"
    "\toptions := &flowfabric.SubmitOptions{Key: \"order-7\"}\n"
    "\treceipt, err := orderTask.Run(ctx, client, Order{\"visa\", 4200}, options)\n"
    "\tif err != nil {\n"
    "\t\tlog.Fatal(err)\n"
    "\t}\n"
    "\tfmt.Println(receipt)\n"
    "}\n";

/* What is written for a language, and what to do then, where %s is the folder. */
struct file {
  const char *name, *text;
};
static const struct language {
  const char *name, *next;
  struct file files[4];
} languages[] = {
    {"c",
     "cd %s && make && ./worker (README.md shows how to submit a run)",
     {{"worker.c", worker_c}, {"Makefile", makefile}, {"README.md", readme}}},
    {"go",
     "cd %s && go mod init shop && " GO_REPLACE_COMMAND "go mod tidy && go run .",
     {{"main.go", main_go}}},
    {"python", "cd %s && python3 shop.py", {{"shop.py", shop_py}}},
    {"typescript", "cd %s && node shop.mts", {{"shop.mts", shop_mts}}},
};

static const struct language *find_language(const char *name) {
  for (size_t i = 0; i < CLI_COUNT(languages); i++)
    if (strcmp(languages[i].name, name) == 0) return &languages[i];
  return NULL;
}

static void say_next(const struct cli *cli, const struct language *l, const char *folder) {
  char word[8400], text[17000] = "";
  const char *at = l->next, *place;
  cli_quoted(folder, word, sizeof word);
  for (; (place = strstr(at, "%s")); at = place + 2)
    snprintf(text + strlen(text), sizeof text - strlen(text), "%.*s%s", (int)(place - at), at,
             word);
  cli_note(cli, "Next: %s%s", text, at);
}

static int write_file(const char *path, const char *text) {
  FILE *file = fopen(path, "wxe"); /* x: never over another one */
  bool ok = file && fputs(text, file) >= 0;
  if (file) ok = fclose(file) == 0 && ok;
  return ok ? CLI_OK : cli_error(CLI_UNREACHABLE, "cannot write %s: %s", path, strerror(errno));
}

static int write_project(const struct cli *cli, const struct language *l, const char *folder) {
  const struct file *files = l->files;
  char paths[CLI_COUNT(l->files)][4096];
  struct stat about;
  if (mkdir(folder, 0777) != 0 && errno != EEXIST)
    return cli_error(CLI_UNREACHABLE, "cannot create %s: %s", folder, strerror(errno));
  for (size_t i = 0; files[i].name; i++) {
    snprintf(paths[i], sizeof paths[i], "%s/%s", folder, files[i].name);
    if (lstat(paths[i], &about) == 0)
      return cli_error(CLI_REFUSED, "%s already exists; nothing was written", paths[i]);
  }
  for (size_t i = 0; files[i].name; i++) {
    int code = write_file(paths[i], files[i].text);
    if (code != CLI_OK) return code;
    puts(cli_clean(paths[i]));
  }
  say_next(cli, l, folder);
  return CLI_OK;
}

static int run_init(struct cli *cli, int argc, char **argv) {
  struct cli_args args;
  cli_args_init(&args, cli, argc, argv);
  int code = cli_args_next(&args);
  if (code != CLI_ARGS_END) return cli_args_stop(code);
  const struct language *l = args.word_count ? find_language(args.words[0]) : NULL;
  if (!l) return cli_usage(cli, "init expects a language: c, go, python or typescript");
  if (args.word_count > 2) return cli_usage(cli, "init expects at most one directory");
  const char *folder = args.word_count == 2 ? args.words[1] : ".";
  if (!*folder || strlen(folder) > 4000)
    return cli_usage(cli, "the directory name must be 1 to 4000 bytes long");
  return write_project(cli, l, folder);
}

const struct cli_verb cli_verb_init = {
    .name = "init",
    .summary = "create a starter project in C, Go, Python or TypeScript",
    .usage = "init c|go|python|typescript [DIR]",
    .examples = "ff init c hello && cd hello && make\nff init python shop\n"
                "ff init typescript store",
    .notes = "For C, writes worker.c, Makefile and README.md. The Makefile finds the library\n"
             "with pkg-config. For Python, writes shop.py, which needs the Python SDK.\n"
             "For TypeScript, writes shop.mts, which needs the TypeScript SDK.\n"
             "For Go, writes main.go, which needs the Go SDK.\n"
             "\n"
             "The files are written to DIR, or to the current directory. If any of them\n"
             "already exists, nothing is written.",
    .words = "c go python typescript",
    .storeless = true,
    .run = run_init,
};
