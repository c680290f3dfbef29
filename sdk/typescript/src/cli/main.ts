#!/usr/bin/env node
// The `flowfabric` command. To add a subcommand, export a `Command` from a new file and list it here.

import { FlowFabricError } from "../client/errors.js";
import { VERSION } from "../worker.js";
import { check, debug } from "./check.js";
import { type Command, say, UsageError } from "./command.js";
import { decrypt } from "./decrypt.js";
import { work } from "./work.js";

const COMMANDS = new Map<string, Command>(Object.entries({ work, check, debug, decrypt }));

const HELP = `Usage: flowfabric COMMAND [options]

Commands:
${[...COMMANDS].map(([name, { summary }]) => `  ${name.padEnd(10)}${summary}`).join("\n")}

Run "flowfabric COMMAND --help" for the options of a command, and "flowfabric --version" for the version.
To submit, inspect and retry runs from a shell, use "ff".`;

async function main([name = "", ...words]: string[]): Promise<number> {
  const command = COMMANDS.get(name);
  const isHelp = (word: string) => word === "--help" || word === "-h";
  if (command && !words.some(isHelp)) return command.run(words);
  if (command) console.log(command.help);
  else if (name === "help" || isHelp(name)) console.log(COMMANDS.get(words[0] ?? "")?.help ?? HELP);
  else if (name === "--version") console.log(VERSION);
  else throw new UsageError(name ? `unknown command "${name}"` : "a command is missing");
  return 0;
}

function report(error: unknown, name = ""): number {
  if (error instanceof UsageError) {
    say(`${error.message}\nRun "flowfabric ${COMMANDS.has(name) ? `${name} ` : ""}--help" for the usage.`);
    return 2;
  }
  if (!(error instanceof FlowFabricError)) throw error;
  say(error.message);
  return 1;
}

void main(process.argv.slice(2))
  .catch((error: unknown) => report(error, process.argv[2]))
  .then((status) => (process.exitCode = status));
