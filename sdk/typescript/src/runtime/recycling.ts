// When a process has done enough work to be replaced.

import { BadValue } from "../client/errors.js";
import { checkCount } from "../client/values.js";

/** A number of bytes, or a string such as `"500MB"` or `"2GiB"`. */
export type MemorySize = number | `${number}${"KB" | "MB" | "GB" | "KiB" | "MiB" | "GiB"}`;

export type ProcessLimits = { runs?: number; bytes?: number };

/** `onRetire` is called when the worker claims no more runs, because its process must be replaced. */
export type Supervision = { onRetire(reason: string): void };

const LEAST_BYTES = 1e6;

export function processLimits(maxRuns: number | undefined, maxMemory: MemorySize | undefined): ProcessLimits {
  return {
    runs: maxRuns === undefined ? undefined : checkCount(maxRuns, "maxRunsPerProcess", 1),
    bytes: maxMemory === undefined ? undefined : bytesOf(maxMemory),
  };
}

/** Decides when a worker process under `flowfabric work` stops claiming, so that it can exit between invocations. */
export class Retirement {
  /** The process claims no more runs. */
  hasBegun = false;
  #runs = 0;

  /** `finish` stops the worker, and releases the runs that it still has. */
  constructor(
    private readonly supervision: Supervision,
    private readonly limits: ProcessLimits,
    readonly finish: () => void,
  ) {}

  /** How many more invocations the process may start. */
  get runsLeft(): number {
    return this.hasBegun ? 0 : (this.limits.runs ?? Infinity) - this.#runs;
  }

  countInvocation(): void {
    this.#runs++;
  }

  checkLimits(): void {
    const reason = !this.hasBegun && exceededLimit(this.limits, this.#runs, () => process.memoryUsage.rss());
    if (reason) this.begin(reason);
  }

  begin(reason: string): void {
    if (!this.hasBegun) this.supervision.onRetire(reason);
    this.hasBegun = true;
  }
}

/** A process starts at least one invocation, or one that is too large from the start would be replaced forever. */
export function exceededLimit(limits: ProcessLimits, invocations: number, measure: () => number): string | undefined {
  const { runs = Infinity, bytes } = limits;
  if (invocations >= runs) return `has reached its limit of ${runs} ${runs > 1 ? "runs" : "run"}`;
  const residentBytes = bytes && invocations > 0 ? measure() : 0;
  if (!bytes || residentBytes < bytes) return undefined;
  return `uses ${Math.round(residentBytes / 1e6)} MB of memory, and its limit is ${Math.round(bytes / 1e6)} MB`;
}

function bytesOf(size: MemorySize): number {
  const [, count, prefix = "", isBinary] = /^(\d+(?:\.\d+)?) ?(?:([KMG])(i)?B)?$/i.exec(String(size)) ?? [];
  const bytes = Number(count) * (isBinary ? 1024 : 1000) ** ["", "K", "M", "G"].indexOf(prefix.toUpperCase());
  if (bytes >= LEAST_BYTES) return bytes;
  const advice = 'use bytes or a string such as "500MB" or "2GiB", of at least 1MB';
  throw new BadValue("maxMemoryPerProcess", `"${size}" is not a valid size`, advice);
}
