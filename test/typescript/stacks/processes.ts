// Child processes that end with their test.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync } from "node:fs";
import { resolve } from "node:path";
import { createInterface } from "node:readline";
import type { TestContext } from "node:test";
import { setTimeout } from "node:timers/promises";

/** It only reports a hang. */
const DEADLINE_MS = Number(process.env.STACKS_DEADLINE_MS ?? 300_000);

export async function until<T>(description: string, check: () => T | Promise<T>): Promise<NonNullable<T>> {
  for (const deadline = Date.now() + DEADLINE_MS; Date.now() < deadline; await setTimeout(50)) {
    const value = await check();
    if (value) return value;
  }
  throw new Error(`timed out waiting until ${description}`);
}

/** The next installation removes the folder, so that the files of a failed test can be inspected. */
export function newFolder(): string {
  mkdirSync("work", { recursive: true });
  return mkdtempSync(resolve("work/test-"));
}

export class Process {
  /** The lines of standard output and standard error. */
  readonly lines: string[] = [];
  readonly pid: number;
  #status?: number | string;

  constructor(context: TestContext, [program, ...words]: string[], cwd: string, env: NodeJS.ProcessEnv = {}) {
    const child = spawn(program, words, { cwd, env: { ...process.env, ...env }, detached: true });
    this.pid = child.pid!;
    for (const input of [child.stdout, child.stderr])
      createInterface(input).on("line", (line) => this.lines.push(line));
    void once(child, "close").then(([code, signal]) => (this.#status = code ?? signal));
    context.after(() => this.killGroup());
  }

  /** Waits for a line that matches, and returns the pattern's first group. */
  async prints(pattern: RegExp): Promise<string> {
    const find = () => this.lines.map((line) => pattern.exec(line)).find(Boolean);
    await this.#until(`it prints ${pattern}`, () => find() ?? this.#status !== undefined);
    const match = find();
    if (!match) throw new Error(`the process ended without printing ${pattern}:\n${this.lines.join("\n")}`);
    return match[1];
  }

  /** Returns the exit code, or the name of the signal. */
  async ends(): Promise<number | string> {
    await this.#until("it ends", () => this.#status !== undefined);
    return this.#status!;
  }

  /** tsx and `flowfabric work` run the program in a child process. */
  killGroup(): void {
    try {
      if (this.#status === undefined) process.kill(-this.pid, "SIGKILL");
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
    }
  }

  async #until(description: string, check: () => unknown): Promise<void> {
    await until(description, check).catch((error: Error) => {
      throw new Error(`${error.message}. The process printed:\n${this.lines.join("\n")}`);
    });
  }
}

/** Starts an ff-server, and returns its URL. */
export async function startServer(context: TestContext, folder: string): Promise<string> {
  const command = [process.env.FFSERVER!, "--listen", "127.0.0.1:0", "--store-url", "sqlite:server.db"];
  const server = new Process(context, command, folder, { FF_LOG: "info", FF_LOG_FORMAT: "text" });
  return `http://127.0.0.1:${await server.prints(/ listening .* port=(\d+)/)}`;
}
