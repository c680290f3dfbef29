/*
 * Shell completion, made from the verb table: nothing here knows a verb by name.
 */
#include "args.h"

#include <string.h>

static void print_options_of(const struct cli_option *options) {
  for (size_t i = 0; options && options[i].name; i++) {
    if (!options[i].help) continue;
    printf("--%s ", cli_option_name(&options[i]));
    if (cli_option_alias(&options[i])) printf("--%s ", cli_option_alias(&options[i]));
  }
}

/* Prints "NAME", or "NAME<between>ALIAS". */
static void print_names(const struct cli_verb *verb, const char *between) {
  fputs(verb->name, stdout);
  if (verb->alias) printf("%s%s", between, verb->alias);
}

static void bash(void) {
  size_t count;
  const struct cli_verb *const *verbs = cli_verbs(&count);
  fputs("# bash completion for ff; add `eval \"$(ff completion bash)\"` to ~/.bashrc\n"
        "_ff() {\n"
        "  local word=${COMP_WORDS[COMP_CWORD]} cmd= i options words\n"
        "  for ((i = 1; i < COMP_CWORD; i++)); do\n"
        "    case ${COMP_WORDS[i]} in --url|--profile|-o|--output|--namespace|--timeout) ((i++)) "
        ";; -*) ;; *) cmd=${COMP_WORDS[i]}; break ;; esac\n"
        "  done\n"
        "  case ${COMP_WORDS[COMP_CWORD-1]} in\n"
        "    -o|--output) COMPREPLY=($(compgen -W 'table json jsonl' -- \"$word\")); return ;;\n"
        "  esac\n"
        "  options='",
        stdout);
  print_options_of(cli_global_options);
  fputs("'\n  words=\n  case $cmd in\n    '') words='", stdout);
  for (size_t i = 0; i < count; i++) {
    print_names(verbs[i], " ");
    putchar(' ');
  }
  fputs("' ;;\n", stdout);
  for (size_t i = 0; i < count; i++) {
    if (!verbs[i]->options && !verbs[i]->words) continue;
    fputs("    ", stdout);
    print_names(verbs[i], "|");
    printf(") words='%s' options+='", verbs[i]->words ? verbs[i]->words : "");
    print_options_of(verbs[i]->options);
    fputs("' ;;\n", stdout);
  }
  fputs("  esac\n"
        "  case $word in\n"
        "    -*) COMPREPLY=($(compgen -W \"$options\" -- \"$word\")) ;;\n"
        "    *) COMPREPLY=($(compgen -W \"$words\" -- \"$word\")); "
        "[[ $cmd && ${#COMPREPLY[@]} -eq 0 ]] && COMPREPLY=($(compgen -f -- \"$word\")) ;;\n"
        "  esac\n"
        "}\n"
        "complete -o filenames -F _ff ff\n",
        stdout);
}

/* Text inside zsh's 'single quotes' and [brackets]. */
static void zsh_text(const char *text) {
  for (; *text; text++) {
    if (*text == '\'') fputs("'\\''", stdout);
    else if (*text == '[' || *text == ']' || *text == ':' || *text == '\\') printf("\\%c", *text);
    else putchar(*text);
  }
}

static void zsh_option(const struct cli_option *option, const char *name) {
  printf(" \\\n      '--%s[", name);
  zsh_text(option->help);
  putchar(']');
  if (option->value) printf(":%s:_files", option->value);
  putchar('\'');
}

static void zsh_options(const struct cli_option *options) {
  for (size_t i = 0; options && options[i].name; i++) {
    if (!options[i].help) continue;
    zsh_option(&options[i], cli_option_name(&options[i]));
    if (cli_option_alias(&options[i])) zsh_option(&options[i], cli_option_alias(&options[i]));
  }
}

static void zsh(void) {
  size_t count;
  const struct cli_verb *const *verbs = cli_verbs(&count);
  fputs(
      "#compdef ff\n"
      "# zsh completion for ff; add `eval \"$(ff completion zsh)\"` to ~/.zshrc after compinit\n"
      "_ff() {\n"
      "  local cmd=${words[2]}\n"
      "  if (( CURRENT == 2 )); then\n"
      "    local -a subcommands=(",
      stdout);
  for (size_t i = 0; i < count; i++) {
    printf("\n      '%s:", verbs[i]->name);
    zsh_text(verbs[i]->summary);
    putchar('\'');
  }
  fputs("\n    )\n    _describe command subcommands\n    return\n  fi\n  shift words\n"
        "  (( CURRENT-- ))\n  case $cmd in\n",
        stdout);
  for (size_t i = 0; i < count; i++) {
    fputs("    ", stdout);
    print_names(verbs[i], "|");
    fputs(") _arguments", stdout);
    zsh_options(verbs[i]->options);
    zsh_options(cli_global_options);
    if (verbs[i]->words) printf(" \\\n      '1:subcommand:(%s)'", verbs[i]->words);
    fputs(" \\\n      '*:file:_files' ;;\n", stdout);
  }
  fputs("  esac\n}\ncompdef _ff ff\n", stdout);
}

static void fish_text(const char *text) {
  for (; *text; text++) {
    if (*text == '\'' || *text == '\\') putchar('\\');
    putchar(*text);
  }
}

static void fish_options(const char *condition, const struct cli_option *options) {
  for (size_t i = 0; options && options[i].name; i++) {
    if (!options[i].help) continue;
    printf("complete -c ff %s -l %s", condition, cli_option_name(&options[i]));
    if (cli_option_alias(&options[i])) printf(" -l %s", cli_option_alias(&options[i]));
    if (options[i].letter) printf(" -s %c", options[i].letter);
    if (options[i].value) fputs(" -r", stdout);
    fputs(" -d '", stdout);
    fish_text(options[i].help);
    fputs("'\n", stdout);
  }
}

static void fish(void) {
  size_t count;
  const struct cli_verb *const *verbs = cli_verbs(&count);
  fputs("# fish completion for ff; add `ff completion fish | source` to config.fish\n", stdout);
  for (size_t i = 0; i < count; i++) {
    printf("complete -c ff -n __fish_use_subcommand -f -a %s -d '", verbs[i]->name);
    fish_text(verbs[i]->summary);
    fputs("'\n", stdout);
  }
  fish_options("", cli_global_options);
  for (size_t i = 0; i < count; i++) {
    char condition[96];
    const char *alias = verbs[i]->alias;
    snprintf(condition, sizeof(condition), "-n '__fish_seen_subcommand_from %s%s%s'",
             verbs[i]->name, alias ? " " : "", alias ? alias : "");
    fish_options(condition, verbs[i]->options);
    if (verbs[i]->words) printf("complete -c ff %s -f -a '%s'\n", condition, verbs[i]->words);
  }
}

static int run_completion(struct cli *cli, int argc, char **argv) {
  struct cli_args args;
  cli_args_init(&args, cli, argc, argv);
  int code = cli_args_next(&args);
  if (code != CLI_ARGS_END) return cli_args_stop(code);
  if (args.word_count != 1) return cli_usage(cli, "completion expects bash, zsh or fish");
  if (strcmp(args.words[0], "bash") == 0) bash();
  else if (strcmp(args.words[0], "zsh") == 0) zsh();
  else if (strcmp(args.words[0], "fish") == 0) fish();
  else return cli_usage(cli, "completion expects bash, zsh or fish, got '%s'", args.words[0]);
  return CLI_OK;
}

const struct cli_verb cli_verb_completion = {
    .name = "completion",
    .summary = "print a shell completion script",
    .usage = "completion bash|zsh|fish",
    .examples = "eval \"$(ff completion bash)\"\nff completion fish | source",
    .words = "bash zsh fish",
    .storeless = true,
    .run = run_completion,
};
