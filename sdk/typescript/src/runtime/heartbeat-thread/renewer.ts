// Renews one worker's leases, and reports its running steps.

import type { Pulse } from "../health.js";
import { MAX_LEASES } from "../protocol.js";
import { clock, readRunningSteps, runningEntry, type RunningStep } from "../running-steps.js";
import { Link } from "./link.js";
import type { Notify, WorkerState, WorkerTerms } from "./state.js";

// A step that has run this long brings the next heartbeat forward, and so does at most one step in this time.
const LONG_STEP_MS = 1000;
const LONG_STEP_CHECK_MS = 200;
const RETRY_MS = 250;
const MAX_REPORTED_STEPS = 5000;

const idOf = ({ lease, name, key, attempt }: RunningStep) => [lease, name, key, attempt].join("\0");

function runningField(steps: RunningStep[]): object[] | undefined {
  return steps.length > 0 ? steps.map((step) => ({ lease: step.lease, ...runningEntry(step) })) : undefined;
}

export class Renewer {
  readonly state: WorkerState = {};
  readonly pages: SharedArrayBuffer[] = [];
  /** The number of consecutive heartbeats whose token was rejected. */
  denials = 0;
  /** The time of the last successful heartbeat. */
  contactAt = 0;
  readonly #intervalMs: number;
  readonly #link: Link;
  readonly #longStepCheck = setInterval(() => this.#beatForLongStep(), LONG_STEP_CHECK_MS);
  #reported = new Set<string>();
  #beganAt = 0;
  /** Unset during a heartbeat. */
  #timer?: NodeJS.Timeout;
  #isStopped = false;

  constructor(
    { worker, leaseMs }: WorkerTerms,
    private readonly pulse: Pulse,
    private readonly notify: Notify,
  ) {
    this.#intervalMs = Math.ceil(leaseMs / 3);
    this.#link = new Link(worker, this.#intervalMs, this.state);
    this.#beatIn(this.#intervalMs / 2);
  }

  /** Returns the runs of a frozen worker to the server. */
  async leave(overdue: string[]): Promise<void> {
    await this.#link.post("leave", { frozen: true, overdue, running: runningField(this.#unreportedSteps()) });
  }

  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#timer);
    clearInterval(this.#longStepCheck);
    this.#link.close();
  }

  #unreportedSteps(): RunningStep[] {
    const steps = readRunningSteps(this.pages).filter(({ name }) => name);
    this.#reported = new Set(steps.map(idOf).filter((id) => this.#reported.has(id)));
    return steps.filter((step) => !this.#reported.has(idOf(step))).slice(0, MAX_REPORTED_STEPS);
  }

  #beatIn(ms: number): void {
    if (!this.#isStopped) this.#timer = setTimeout(() => void this.#beat(), ms);
  }

  #beatForLongStep(): void {
    const isLong = (since: number) => clock() - since >= LONG_STEP_MS;
    if (!this.#timer || this.denials || !isLong(this.#beganAt)) return;
    if (this.#unreportedSteps().some(({ startedAt }) => isLong(startedAt))) void this.#beat();
  }

  async #beat(): Promise<void> {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#beganAt = clock();
    this.#beatIn(this.pulse.hasGivenUp ? RETRY_MS : await this.#renewLeases().catch(() => RETRY_MS));
  }

  /** Returns the delay before the next heartbeat. */
  async #renewLeases(): Promise<number> {
    const { leases = [], claims } = this.state;
    for (let at = 0; at === 0 || at < leases.length; at += MAX_LEASES) {
      const steps = this.#unreportedSteps();
      const fields = { leases: leases.slice(at, at + MAX_LEASES), claims, running: runningField(steps) };
      const { status, body } = await this.#link.postUntilResponse("heartbeat", fields);
      if (body.register) this.notify("register");
      this.denials = status === 401 || status === 403 ? this.denials + 1 : 0;
      if (this.denials) return Math.min(RETRY_MS * 2 ** this.denials, this.#intervalMs);
      if (status !== 200) return RETRY_MS;
      for (const step of steps) this.#reported.add(idOf(step));
    }
    this.contactAt = clock();
    return Math.max(0, this.#beganAt + this.#intervalMs - clock());
  }
}
