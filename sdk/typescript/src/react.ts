// The entry point flowfabric/react. Like src/client, it uses only web APIs.
"use client";

import * as React from "react"; // a named import that React 17 lacks would fail before the version check
import { Client } from "./client/client.js";
import { pause } from "./client/connection.js";
import type { Contract, SchemaOutput } from "./client/contract.js";
import { hasCode } from "./client/errors.js";
import type { Run } from "./client/run.js";
import type { TokenSource } from "./client/run-token.js";
import { setTimeout } from "./client/timers.js";
import { type Duration, optionalMs } from "./client/values.js";
import type { RunSnapshot } from "./client/watch.js";

// The package accepts any React as its peer, so that projects that don't import this file can install it.
if (typeof React.useSyncExternalStore !== "function") {
  throw new Error(
    `flowfabric/react needs React 18 or later, but found ${React.version}. Upgrade React, or use run.watch.`,
  );
}

/** Options of `useRun`. */
export interface UseRunOptions {
  /** The URL of the server, or the path of a route of your own that forwards to it. */
  url: string;
  token: TokenSource;
  /** How often to read the status. Defaults to one second. */
  interval?: Duration;
}

/** `error` is set if watching has stopped, for example because the token is invalid. A failed run has only a `status`. */
export type RunState<Event = unknown> = RunSnapshot<Event> & { readonly error?: Error };

type Subscriber = { notify(): void; options: { readonly current: UseRunOptions } };

const INITIAL: RunState<never> = { events: [], isFinished: false };
const INTERVALS_PER_RETRY_CHECK = 5;
const PERMANENT_ERRORS = ["invalid_token", "token_expired", "execution_not_found"];
const watches = new Map<string, SharedWatch>();

/** One connection to a run, which all components that show the run share. */
class SharedWatch {
  state: RunState = INITIAL;
  readonly #subscribers = new Set<Subscriber>();
  #controller?: AbortController;
  #options!: Subscriber["options"];
  #lastEventId = 0;

  constructor(
    private readonly key: string,
    private readonly runId: string,
    private readonly task?: Contract,
  ) {}

  subscribe(subscriber: Subscriber): () => void {
    this.#subscribers.add(subscriber);
    this.#options = subscriber.options;
    if (!this.#controller) void this.#watch((this.#controller = new AbortController()).signal);
    return () => {
      this.#subscribers.delete(subscriber);
      this.#options = [...this.#subscribers].at(-1)?.options ?? this.#options;
      setTimeout(() => this.#closeIfUnused(), 0); // Strict Mode subscribes again at once
    };
  }

  async #watch(signal: AbortSignal): Promise<void> {
    const token = (runId: string) => {
      const source = this.#options.current.token;
      return typeof source === "function" ? source(runId) : source;
    };
    try {
      const { url, interval } = this.#options.current;
      const { location } = globalThis as { location?: { href: string } };
      const client = new Client(new URL(url, location?.href).href);
      const run = this.task ? client.run(this.task, this.runId, { token }) : client.run(this.runId, { token });
      const retryCheckMs = (optionalMs(interval, "interval") ?? 1000) * INTERVALS_PER_RETRY_CHECK;
      do {
        for await (const snapshot of run.watch({ interval, signal })) {
          const hasNewStatus = snapshot.status && snapshot.status !== this.state.status;
          if (hasNewStatus || snapshot.isFinished || !this.state.isFinished) this.#publish(snapshot);
        }
      } while (await this.#waitForRetry(run, retryCheckMs, signal));
    } catch (error) {
      this.#controller = undefined; // the next subscriber tries again
      this.#publish({ ...this.state, error: error instanceof Error ? error : new Error(String(error)) });
    }
  }

  /** Returns whether the finished run has started again. Its state is complete, so errors don't replace that state. */
  async #waitForRetry(
    run: Pick<Run, "describe" | "stream">,
    intervalMs: number,
    signal: AbortSignal,
  ): Promise<boolean> {
    const after = (this.#lastEventId = Math.max(this.#lastEventId, this.state.events.at(-1)?.id ?? 0));
    let reading: Promise<unknown> | undefined;
    const readNewEvents = async () => {
      for await (const { id } of run.stream({ after, signal })) this.#lastEventId = id;
    };
    while (this.state.status !== "completed") {
      await pause(intervalMs, signal);
      if (signal.aborted) break;
      try {
        if ((await run.describe()).status !== this.state.status || this.#lastEventId > after) return true;
        // A retry that fails between two checks changes only the stream. Reading blocks if a retry has just begun.
        reading ??= Promise.allSettled([readNewEvents()]).then(() => (reading = undefined));
      } catch (error) {
        if (!PERMANENT_ERRORS.some((code) => hasCode(error, code))) continue;
        this.#controller = undefined; // a subscriber with a new token tries again
        break;
      }
    }
    return false;
  }

  #publish(state: RunState): void {
    this.state = state;
    for (const subscriber of this.#subscribers) subscriber.notify();
  }

  #closeIfUnused(): void {
    if (this.#subscribers.size > 0 || watches.get(this.key) !== this) return;
    watches.delete(this.key);
    this.#controller?.abort();
  }
}

/** Returns the live state of a run. It connects only in the browser, and only if `runId` is set. */
export function useRun<I, R, S, E>(
  contract: Contract<I, R, S, E>,
  runId: string | null | undefined,
  options: UseRunOptions,
): RunState<SchemaOutput<E>>;
export function useRun<Event = unknown>(runId: string | null | undefined, options: UseRunOptions): RunState<Event>;
export function useRun(...args: unknown[]): unknown {
  const [task, runId, options] = (args.length > 2 ? args : [undefined, ...args]) as [
    Contract | undefined,
    string | null | undefined,
    UseRunOptions,
  ];
  const latestOptions = React.useRef(options);
  React.useEffect(() => void (latestOptions.current = options));

  const key = JSON.stringify([options.url, runId, task?.name]);
  // A new string resubscribes, which restarts a watch that has failed. An inline function is new on every render.
  const fixedToken = typeof options.token === "string" && options.token;
  const subscribe = React.useCallback(
    (notify: () => void) => {
      if (!runId) return () => undefined;
      const watch = watches.get(key) ?? new SharedWatch(key, runId, task);
      watches.set(key, watch);
      return watch.subscribe({ notify, options: latestOptions });
    },
    [key, fixedToken],
  );
  return React.useSyncExternalStore(
    subscribe,
    () => watches.get(key)?.state ?? INITIAL,
    () => INITIAL,
  );
}
