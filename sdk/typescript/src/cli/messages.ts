// What the supervisor of `flowfabric work` and its worker processes send to each other.

import type { AppModule } from "../app-module.js";
import type { WorkerOptions } from "../worker.js";

/** The argument of a worker process, as JSON. */
export type Job = {
  module: AppModule;
  options: WorkerOptions;
  reload: boolean;
  console?: boolean;
  /** The supervisor serves probes, and needs the state of this process. */
  reportsStates: boolean;
};

export type Order = { type: "stop"; graceMs?: number };

export type Report =
  /** `embedded` is the store and the environment of an embedded server. */
  | { type: "started"; tasks: string[]; consoleUrl?: string; embedded?: { store: string; env: NodeJS.ProcessEnv } }
  /** The process has loaded this source file. Without `file`, the runtime can't report which files it loads. */
  | { type: "source"; file?: string; modified?: number }
  /** The process exits because of `--exit-when-idle`, and needs no replacement. */
  | { type: "idle" }
  /** The process claims no more runs, and exits when its runs have finished. */
  | { type: "retiring"; reason: string };

/** The exit status of a worker process whose problem is not in the source code, so that an edit won't fix it. */
export const CONFIG_STATUS = 78;
