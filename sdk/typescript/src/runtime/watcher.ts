import type { AsyncResource } from "node:async_hooks";
import { pause } from "../client/connection.js";
import { type SavedStep, stepId } from "./history.js";
import type { Invocation } from "./invocation.js";
import { type Call, MAX_LEASES, WAIT_MS, type WireStep } from "./protocol.js";
import { setImmediate } from "./timers.js";

type RunEvent = { type: "step" | "cancel" | "lost"; lease: string; step?: WireStep; reason?: string; paused?: true };

/** With `throttled`, the server reports every throttled step that becomes ready, except those in `ready`. */
type Listing = { isIdle: boolean; retrying: SavedStep[]; throttled: boolean; ready: SavedStep[] };

interface WatcherHost {
  readonly call: Call;
  readonly context: AsyncResource;
  readonly held: ReadonlyMap<string, Invocation>;
  running(): Invocation[];
}

/** Keeps one request open for the news of all running invocations: finished waits, due retries and cancellations. */
export class Watcher {
  /** How each lease is listed in the open request. */
  #listed = new Map<string, Listing>();
  request?: AbortController;
  #isRestartDue = false;

  constructor(private readonly host: WatcherHost) {}

  /** Makes sure that the open request covers the invocation as it is now. */
  watch(run: Invocation): void {
    if (this.#isRestartDue || covers(this.#listed.get(run.claim.lease), run)) return;
    this.#isRestartDue = true;
    this.host.context.runInAsyncScope(setImmediate, null, () => void this.#restart());
  }

  async #restart(): Promise<void> {
    this.request?.abort();
    this.#isRestartDue = false;
    const { signal } = (this.request = new AbortController());
    while (!signal.aborted) {
      const running = this.host.running();
      // A test clock moves on while runs only wait. They come first in the list.
      const idle = running.filter(({ isIdle }) => isIdle);
      this.#listed = new Map(running.map((run) => [run.claim.lease, listingOf(run)]));
      const runs = [...new Set([...idle, ...running])].map((run) => ({
        lease: run.claim.lease,
        after: Math.max(run.history.seen, run.reported),
        cancel_seen: run.cancellation !== undefined,
        ...fieldsOf(this.#listed.get(run.claim.lease)!),
      }));
      if (runs.length === 0) return;
      const idle_runs = Math.min(idle.length, MAX_LEASES) || undefined;
      const fields = { wait_ms: WAIT_MS, runs: runs.slice(0, MAX_LEASES), idle_runs };
      const request = this.host.call<{ events?: RunEvent[] }>("events", fields, signal);
      for (const event of (await request.catch(() => pause(1000, signal)))?.events ?? []) this.#dispatch(event);
    }
  }

  #dispatch({ type, lease, step, reason, paused }: RunEvent): void {
    const run = this.host.held.get(lease);
    if (!run || type === "lost") return run?.lose({ reason });
    run.receiveCancel(reason);
    if (paused) run.handover.isPaused = true;
    run.reported = Math.max(run.reported, step?.seq ?? 0);
    if (step) run.receiveStep(step);
    if (step?.state === "ready") (run.reportedReady ??= new Set()).add(run.history.step(step.name, step.key));
    run.notify();
  }
}

const isThrottled = ({ state }: SavedStep) => state === "throttled";
const namesOf = (steps: SavedStep[]) => steps.map(({ name, key }) => ({ name, key }));

function listingOf({ isIdle, pending, reportedReady }: Invocation): Listing {
  const steps = [...pending].map(({ steps }) => steps[0]);
  const throttled = steps.some(isThrottled);
  const retrying = steps.filter((step) => step.state === "retrying");
  for (const step of reportedReady ?? []) if (step.state !== "ready") reportedReady?.delete(step);
  return { isIdle, retrying, throttled, ready: [...(reportedReady ?? [])] };
}

function fieldsOf({ retrying, throttled, ready }: Listing): object {
  return { retrying: namesOf(retrying), ...(throttled && { throttled, ready: namesOf(ready) }) };
}

function covers(listed: Listing | undefined, run: Invocation): boolean {
  if (listed?.isIdle !== run.isIdle) return false;
  const { retrying, throttled } = listingOf(run);
  if (throttled && (!listed.throttled || listed.ready.some(isThrottled))) return false;
  return retrying.map(stepId).join() === listed.retrying.map(stepId).join();
}
