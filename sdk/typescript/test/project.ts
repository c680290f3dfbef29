// A folder with a module of tasks, for the tests that need worker processes.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import type { TestContext } from "node:test";
import { App, type Run } from "flowfabric";
import { temporaryFolder, until } from "./helpers.js";

const SDK = dirname(createRequire(import.meta.url).resolve("flowfabric/package.json"));

/** `note` appends a line to a file, even from a process that is about to be killed. */
const PRELUDE = `
import * as fs from "node:fs";
import * as flowfabric from "flowfabric";
export const app = new flowfabric.App("app.db");
const note = (line) => fs.appendFileSync("notes", line + "\\n");
const opened = async (file) => { while (!fs.existsSync(file)) await new Promise((wake) => setTimeout(wake, 20)); };
`;

export class Project {
  readonly folder: string;
  /** A client of the project's store. */
  readonly app: App;
  readonly #stoppers: (() => Promise<unknown>)[] = [];

  /** `source` follows the prelude in tasks.mjs. */
  constructor(context: TestContext, source: string) {
    context.after(() => Promise.all(this.#stoppers.map((stop) => stop())).then(() => this.app.close()));
    this.folder = temporaryFolder(context);
    this.app = new App(join(this.folder, "app.db"));
    mkdirSync(join(this.folder, "node_modules"));
    symlinkSync(SDK, join(this.folder, "node_modules/flowfabric"));
    this.write("tasks.mjs", PRELUDE + source);
  }

  write(file: string, text = ""): void {
    writeFileSync(join(this.folder, file), text);
  }

  notes(): string[] {
    const file = join(this.folder, "notes");
    return existsSync(file) ? readFileSync(file, "utf8").split("\n").slice(0, -1) : [];
  }

  submit<Result>(task: string, input: unknown = null): Promise<Run<Result>> {
    return this.app.remote<unknown, Result>(task).submit(input);
  }

  async run<Result>(task: string, input: unknown = null): Promise<Result> {
    return (await this.submit<Result>(task, input)).result();
  }

  flowfabric(words: string) {
    return this.node(join(SDK, "dist/cjs/cli/main.js"), ...words.split(" ").filter(Boolean));
  }

  /** Runs the command as an installed package's. */
  npx(words: string) {
    mkdirSync(join(this.folder, "node_modules/.bin"));
    const program = `#!/bin/sh\nexec "${process.execPath}" "${SDK}/dist/cjs/cli/main.js" "$@"\n`;
    writeFileSync(join(this.folder, "node_modules/.bin/flowfabric"), program, { mode: 0o755 });
    return this.#start("npx", ["--offline", "--no-update-notifier", "--yes=false", "flowfabric", ...words.split(" ")]);
  }

  node(...words: string[]) {
    return this.#start(process.execPath, words);
  }

  /** Starts a program in a process group of its own, which is killed at the end of the test. */
  #start(command: string, words: string[]) {
    const child = spawn(command, words, { cwd: this.folder, detached: true });
    const exited = once(child, "close") as Promise<[number | null, string | null]>;
    let hasClosed = false;
    child.on("close", () => (hasClosed = true));
    this.#stoppers.push(async () => {
      if (!hasClosed && isAlive(child.pid!)) process.kill(-child.pid!, "SIGKILL");
      await exited;
    });
    const prints = (text: string, times = 1) => until(() => program.output.split(text).length > times);
    const program = { child, exited, output: "", prints };
    for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (program.output += text));
    return program;
  }
}

/** A process whose parent has died can stay a zombie in a container without an init process. */
export function isAlive(pid: number): boolean {
  try {
    return !/\) Z /.test(readFileSync(`/proc/${pid}/stat`, "utf8"));
  } catch {
    return false;
  }
}
