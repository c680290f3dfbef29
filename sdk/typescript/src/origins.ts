// Tells a reloaded module, which replaces its own tasks, from a second task with the same name.

import { BadValue } from "./client/errors.js";

type Origin = { module: string; source: string; isFresh: boolean };

export class Origins {
  readonly #origins = new Map<string, Origin>();

  /**
   * Returns a warning if the task replaces one from another module. A bundler may copy one module into several files,
   * so identical handlers cause no warning.
   */
  record(name: string, module: string, source: string, hasWorker: boolean): string | undefined {
    const previous = this.#origins.get(name);
    // A reload never happens within the synchronous code that made the first definition.
    if (previous?.isFresh && !hasWorker) {
      throw new BadValue("name", `the task "${name}" is already defined in ${previous.module}`, "use a different name");
    }
    const origin = { module, source, isFresh: true };
    this.#origins.set(name, origin);
    void Promise.resolve().then(() => (origin.isFresh = false));
    if (!previous || previous.module === module || previous.source === source) return undefined;
    return `the task "${name}" of ${module} replaces the one of ${previous.module}. Give each task its own name.`;
  }
}

/** The file that called `method`, without the position and without the query that a reload may add. */
export function callingModule(method: (...args: never[]) => unknown): string {
  const trace: { stack?: unknown } = {};
  Error.captureStackTrace(trace, method);
  const frame = /^\s*at (?:.*? \((.*)\)|(.*))$/m.exec(String(trace.stack));
  return (frame?.[1] ?? frame?.[2] ?? "an unknown module").replace(/(\?.*)?:\d+:\d+$/, "");
}
