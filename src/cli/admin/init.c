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
    "#include <stdio.h>\n"
    "#include <stdlib.h>\n"
    "\n"
    "/* Greets the name in the input. Return 0 to complete the run, nonzero to fail it. */\n"
    "static int greet(struct ff_job *job, void *user) {\n"
    "  struct ff_bytes name = ff_job_task(job)->input_payload;\n"
    "  char text[100];\n"
    "  int len = snprintf(text, sizeof text, \"%s %.*s\\n\", (const char *)user,\n"
    "                     name.len < 80 ? (int)name.len : 80, (const char *)name.ptr);\n"
    "  ff_job_result(job, (struct ff_bytes){text, (size_t)len});\n"
    "  return 0;\n"
    "}\n"
    "\n"
    "int main(void) {\n"
    "  struct ff_engine *engine;\n"
    "  struct ff_runtime *runtime;\n"
    "  struct ff_error error;\n"
    "  struct ff_str queue = ff_text(\"greet\");\n"
    "  struct ff_runtime_options options = {.size = sizeof options, .lane_ids = {&queue, 1}};\n"
    "  const char *url = getenv(\"FF_URL\") ? getenv(\"FF_URL\") : \"http://127.0.0.1:9090\";\n"
    "  if (!ff_open(url, NULL, &engine, &error) &&\n"
    "      !ff_runtime_new(engine, &options, &runtime, &error)) {\n"
    "    ff_runtime_on(runtime, \"greet\", greet, \"hello\");\n"
    "    if (!ff_runtime_run(runtime, &error)) return 0;\n"
    "  }\n"
    "  fprintf(stderr, \"worker: %s: %s\\n\", ff_code_name(error.code), error.detail);\n"
    "  return 1;\n"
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
    "Start a local server:\n"
    "\n"
    "    ff dev\n"
    "\n"
    "In a second terminal, build and start the worker. It runs until you press Ctrl-C.\n"
    "Set FF_URL if the server is not at http://127.0.0.1:9090.\n"
    "\n"
    "    make && ./worker\n"
    "\n"
    "In a third terminal, submit a run and wait for its result:\n"
    "\n"
    "    ff --url http://127.0.0.1:9090 submit greet --queue greet -p Ada --wait\n";

static const char shop_py[] =
    "from flowfabric import App, Task\n"
    "\n"
    "app = App(\"shop.db\", strict=1)  # a SQLite file, or the URL of a server\n"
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
    "const app = new App(\"shop.db\", { strict: 1 }); // a SQLite file, or the URL of a server\n"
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
    "\t\"" FF_GO_MODULE "\"\n"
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
    "\tconfig := flowfabric.WorkerConfig{Tasks: []flowfabric.AnyTask{orderTask}, Strict: 1}\n"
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
     "run `ff dev` in another terminal, then: make -C %s && %s/worker",
     {{"worker.c", worker_c}, {"Makefile", makefile}, {"README.md", readme}}},
    {"go",
     "cd %s && go mod init shop && " GO_REPLACE_COMMAND "go mod tidy && go run .",
     {{"main.go", main_go}}},
    {"python", "cd %s && python3 shop.py", {{"shop.py", shop_py}}},
    {"typescript", "cd %s && npx tsx shop.mts", {{"shop.mts", shop_mts}}},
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
