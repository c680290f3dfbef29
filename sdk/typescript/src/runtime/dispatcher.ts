import { AsyncResource } from "node:async_hooks";
import { pause } from "../client/connection.js";
import type { Hooks } from "../client/hooks.js";
import type { Definition } from "../definition.js";
import { IsolatedRun, type Job } from "../isolation/isolated-run.js";
import { type PoolOptions, ProcessPool } from "../isolation/pool.js";
import { endUndecryptable } from "./ending.js";
import { type Pulse, SlotHealth } from "./health.js";
import type { Heartbeat } from "./heartbeat.js";
import { HistoryCache } from "./history.js";
import type { IdleExit } from "./idle-exit.js";
import { type Host, Invocation, RELEASE_DELAY_MS, type Runs } from "./invocation.js";
import { invoke } from "./invoke.js";
import { delayUndos, handleLostLease, warnAboutUnsavedSteps } from "./lost-lease.js";
import { type Call, type ClaimedRun, type LostEvent, WAIT_MS } from "./protocol.js";
import { QueueOrder } from "./queue-order.js";
import type { Retirement } from "./recycling.js";
import { RunningSteps } from "./running-steps.js";
import { type Claim, Sender } from "./sender.js";
import { announceShutdown } from "./shutdown.js";
import { Stragglers } from "./stragglers.js";
import { clearInterval, now, setImmediate, setInterval } from "./timers.js";
import { Watcher } from "./watcher.js";
import type { WorkerKeys } from "./worker-keys.js";

const TICK_MS = 250;
const CLAIMS_AHEAD = 16; // announced in advance, so that most claims don't wake the heartbeat thread
const RELEASE_WAIT_MS = 5000;
const MAX_STAYING_RUNS = 16; // they have no slots, so this bounds their memory
const MAX_CLAIM = 1000;
const MIN_SHARE = 64; // fewer runs are not worth a commit of their own

export interface Settings {
  queues?: readonly string[];
  slots: number;
  leaseMs: number;
  graceMs: number;
  useFullGrace?: boolean;
  exitWhenIdleMs?: number;
  /** Without it, isolated tasks run like any others. */
  processes?: PoolOptions;
}

/** Claims runs, gives them slots and starts their handlers. */
export class Dispatcher implements Host {
  readonly suspendsEarly = true;
  /** By lease, until the server has the invocation's last command. */
  readonly held = new Map<string, Invocation>();
  /** Work for the whole worker runs in it, so that no handler inherits another run's context. */
  readonly context = new AsyncResource("flowfabric.worker");
  readonly sender = new Sender(this);
  readonly watcher = new Watcher(this);
  readonly endUndecryptable = endUndecryptable;
  readonly histories = new HistoryCache();
  readonly runningSteps = new RunningSteps((page) => this.heartbeat.postMessage({ page }));
  readonly stragglers: Stragglers;
  readonly processes?: ProcessPool;
  /** Set if a supervisor can replace this process. */
  retirement?: Retirement;
  idleExit?: IdleExit;
  readonly #secondSender = new Sender(this);
  readonly #staying = new Set<Invocation>();
  /** The first run of a batch holds the slot. */
  readonly #slots = new Set<Invocation>();
  /** For each claim in flight, the slots that it may fill. */
  readonly #reserved = new Map<string, number>();
  /** Removes the note from which the heartbeat thread knows the timeout of a run. */
  readonly #timeoutNotes = new Map<Invocation, () => void>();
  /** Runs without a lease whose steps are still running. A shutdown waits for those with a failure handler. */
  readonly #unsettled = new Set<Invocation>();
  readonly #slotHealth: SlotHealth;
  readonly #ticker = setInterval(() => this.#tick(), TICK_MS);
  readonly #queueOrder = new QueueOrder();
  #claims = 0;
  #waitingClaim?: AbortController;
  #hasBacklog = false;
  /** A failover can make a dropped lease valid again, and renewing it would keep its run from every worker. */
  #isHeartbeatStale = false;
  /** Set while a run that has crashed a worker must run alone. */
  #solo?: Promise<void>;
  #isStopping = false;

  constructor(
    readonly call: Call,
    readonly hooks: Hooks,
    readonly keys: WorkerKeys,
    private readonly tasks: ReadonlyMap<string, Definition>,
    readonly settings: Settings,
    private readonly heartbeat: Heartbeat,
    private readonly pulse: Pulse,
  ) {
    const { slots, processes } = settings;
    this.stragglers = new Stragglers(slots);
    this.#slotHealth = new SlotHealth(hooks, slots);
    this.processes =
      processes && new ProcessPool(this, processes, slots, (pids) => heartbeat.postMessage({ processes: pids }));
  }

  /** Starts claiming runs of the current tasks, in place of an earlier claim. */
  restartClaim(): void {
    this.#waitingClaim?.abort();
    this.#claimIfFree();
  }

  /** Lets the running handlers finish or hand their runs over, and releases the runs that are left after the grace period. */
  async drain(graceMs: number): Promise<void> {
    this.#isStopping = true;
    this.restartClaim();
    const drained = new AbortController();
    const forStepsMs = this.settings.useFullGrace && graceMs > 0 ? Number.MAX_SAFE_INTEGER : graceMs;
    void announceShutdown(this.call, this.held, forStepsMs, drained.signal);
    // Only the server knows of an ancestor's handler, and calls are spared for as long as that handler waits.
    const hasHandler = (run: Invocation) =>
      run.definition?.fields.after_failure ?? run.sparedCalls?.isAborted === false;
    await until(() => this.held.size === 0 && ![...this.#unsettled].some(hasHandler), graceMs);
    drained.abort();
    if (graceMs > 0) this.#warnAboutInterruptedRuns(graceMs);
    for (const run of this.held.values()) run.release();
    const isSending = () => [this.sender, this.#secondSender].some((one) => one.isBusy || one.retries.isBusy);
    const isIdle = () => this.held.size + this.#reserved.size + this.hooks.active === 0 && !isSending();
    await until(isIdle, RELEASE_WAIT_MS);
    if (isSending()) this.hooks.warn("cannot reach the server, so this worker's runs resume when their leases expire");
    for (const run of this.#unsettled) warnAboutUnsavedSteps(run);
    await this.processes?.stop(RELEASE_WAIT_MS);
    clearInterval(this.#ticker);
    this.watcher.request?.abort();
  }

  #warnAboutInterruptedRuns(graceMs: number): void {
    const tasks = [...new Set(this.running().map(({ claim }) => claim.task))];
    if (tasks.length === 0) return;
    this.hooks.warn(
      `the grace period of ${graceMs / 1000} s ended while ${tasks.join(", ")} was running, so the unfinished work ` +
        "will run again; set grace above the longest job or step",
    );
  }

  /** The heartbeat thread has given up all runs while the event loop was blocked. */
  recoverFromFreeze(): void {
    for (const run of [...this.held.values()]) run.lose();
    this.#waitingClaim?.abort();
    this.#updateHeartbeat();
    this.pulse.resume();
  }

  running(): Invocation[] {
    return [...this.held.values()].filter(({ isLoaded, outcome }) => isLoaded && !outcome);
  }

  /** The last commands of these runs are about to be sent. Returns a claim to send along with them. */
  freeSlots(runs: Invocation[]): Claim | undefined {
    for (const run of runs) this.#slots.delete(run);
    this.retirement?.checkLimits();
    return this.#hasBacklog ? this.#reserve(runs[0]?.sender === this.#secondSender) : undefined;
  }

  onLeaseLost(run: Invocation, event?: LostEvent): void {
    this.#unsettled.add(run);
    const settled = this.context.runInAsyncScope(() => handleLostLease(run, this.settings.leaseMs, event));
    void settled.finally(() => this.#unsettled.delete(run));
  }

  delayUndos(run: Invocation): void {
    this.context.runInAsyncScope(() => delayUndos(run, this.settings.leaseMs));
  }

  onTimeoutExtended(run: Invocation): void {
    if (this.#timeoutNotes.has(run)) this.#noteTimeout(run);
  }

  setStaying(run: Invocation, isWanted: boolean): boolean {
    const wasStaying = this.#staying.delete(run);
    const isPossible = !this.#isStopping && !this.#solo && this.retirement?.runsLeft !== 0;
    const stays = isWanted && isPossible && this.#staying.size < MAX_STAYING_RUNS;
    if (stays) this.#staying.add(run);
    else if (wasStaying) this.#slots.add(run);
    if (stays && this.#slots.delete(run)) this.#claimIfFree();
    return stays;
  }

  forget(run: Invocation): void {
    this.#staying.delete(run);
    this.#slots.delete(run);
    this.held.delete(run.claim.lease);
    this.#timeoutNotes.get(run)?.();
    this.#timeoutNotes.delete(run);
    this.#isHeartbeatStale = true;
    if (this.retirement) this.#retireIfDue(this.retirement);
    this.#claimIfFree();
  }

  /** Frees the run's slot until `wait` settles, so that the run that it waits for can start. */
  lendSlot<T>(run: Invocation, wait: () => Promise<T>): Promise<T> {
    this.#slots.delete(run);
    this.retirement?.checkLimits(); // the other run may need the replacement
    this.#claimIfFree();
    return wait().finally(() => run.outcome ?? this.#slots.add(run));
  }

  #tick(): void {
    this.pulse.beat();
    this.pulse.noteHeldRuns(this.held.size);
    for (const run of this.running()) this.watcher.watch(run);
    if (this.#isHeartbeatStale) this.#updateHeartbeat();
    this.processes?.stopIdleProcesses();
    this.#checkSlots();
  }

  #checkSlots(): void {
    const unusableMs = this.#slotHealth.check(this.stragglers.size, this.stragglers.occupiedSlots);
    if (this.retirement && unusableMs !== undefined && unusableMs >= this.settings.graceMs) {
      this.retirement.begin("has no usable slot");
      this.retirement.finish();
    }
    if (this.#claims > 0) this.#claimIfFree(); // abandoned calls may have returned
  }

  /** The runs in progress get all the time that they need, so that recycling repeats no step. */
  #retireIfDue(retirement: Retirement): void {
    retirement.checkLimits();
    if (!retirement.hasBegun) return;
    this.#waitingClaim?.abort();
    if (this.held.size === 0) retirement.finish();
  }

  /** The claims cover the runs that arrive before the next update, however long the event loop is blocked. */
  #updateHeartbeat(): void {
    this.#isHeartbeatStale = false;
    const next = Array.from({ length: CLAIMS_AHEAD }, (_, index) => String(this.#claims + index + 1));
    this.heartbeat.postMessage({ leases: [...this.held.keys()], claims: [...this.#reserved.keys(), ...next] });
  }

  #reserve(bySecondSender = false): Claim | undefined {
    let reserved = 0;
    for (const slots of this.#reserved.values()) reserved += slots;
    const used = this.#slots.size + this.stragglers.occupiedSlots + (this.processes?.lingering ?? 0);
    const free = Math.min(this.settings.slots - used, this.retirement?.runsLeft ?? Infinity);
    const max = Math.min(free - reserved, MAX_CLAIM);
    if (max <= 0 || this.#solo || this.#isStopping || this.pulse.hasGivenUp || this.tasks.size === 0) return undefined;
    const tasks = [...this.tasks.values()];
    const queues = new Set(this.settings.queues ?? tasks.map(({ queue }) => queue));
    const fields = {
      request_id: String(++this.#claims),
      max,
      lease_ms: this.settings.leaseMs,
      queues: this.#queueOrder.forNextClaim(queues),
      tasks: tasks.filter(({ queue }) => queues.has(queue)).map(({ name }) => name),
      idle: this.#slots.size === 0,
    };
    this.#reserved.set(fields.request_id, max);
    if (this.#claims % CLAIMS_AHEAD === 1) this.#updateHeartbeat();
    const accept = (runs: ClaimedRun[], isCancelled = false) => {
      this.#reserved.delete(fields.request_id);
      this.#isHeartbeatStale = true;
      for (const run of runs) this.#queueOrder.noteServed(run.queue ?? "");
      this.#hasBacklog = runs.length >= max;
      const isUnwanted = isCancelled || this.#isStopping || this.pulse.hasGivenUp;
      if (runs.length > 0) this.context.runInAsyncScope(() => this.#accept(runs, isUnwanted, bySecondSender));
      setImmediate(() => this.#claimIfFree());
    };
    return { fields, accept };
  }

  #claimIfFree(): void {
    const claim = this.#waitingClaim ? undefined : this.#reserve();
    if (claim) void this.#sendClaim(claim);
  }

  async #sendClaim(claim: Claim): Promise<void> {
    const { signal } = (this.#waitingClaim = new AbortController());
    const send = (fields: object, signal?: AbortSignal) => this.call<{ runs?: ClaimedRun[] }>("claim", fields, signal);
    const waitMs = this.idleExit?.waitMs ?? WAIT_MS;
    if (this.held.size === 0) this.idleExit?.noteIdleClaim();
    const response = await send({ ...claim.fields, wait_ms: waitMs }, signal).catch(async (error: unknown) => {
      // The server may have handed out runs at the last moment, and repeating the request returns them.
      // Their leases may be stale, so they are released and never started.
      if (signal.aborted) return send(claim.fields).catch(() => undefined);
      this.hooks.warn(`cannot claim runs, and will keep retrying: ${String(error)}`);
      await pause(1000, signal);
    });
    this.#waitingClaim = undefined;
    claim.accept(response?.runs ?? [], signal.aborted);
    if (response && !response.runs?.length && !signal.aborted) this.idleExit?.noteEmptyResponse();
  }

  #accept(claimed: ClaimedRun[], isUnwanted: boolean, bySecondSender: boolean): void {
    this.idleExit?.reset();
    const calls = new Map<unknown, Runs>();
    for (const claim of claimed) {
      const definition = this.tasks.get(claim.task);
      const isIsolated = definition?.options.isolation && this.processes;
      const run = new (isIsolated ? IsolatedRun : Invocation)(claim, definition!, this);
      const group = definition?.isBatch ? (claim.batch ?? run) : run;
      this.held.set(claim.lease, run);
      if (!definition) this.hooks.warn(`this worker has no task "${claim.task}" for run ${claim.run}`);
      if (!definition || isUnwanted) run.release(definition ? 0 : RELEASE_DELAY_MS);
      else if (!calls.get(group)?.push(run)) calls.set(group, [run]);
    }
    this.pulse.noteHeldRuns(this.held.size);
    this.#divideBetweenSenders([...calls.values()], bySecondSender);
    for (const runs of calls.values()) void this.#start(runs);
  }

  /**
   * With a large backlog, the worker executes one half of its runs while the other half commits. The sender that has
   * claimed the runs keeps as many as fill half of the slots.
   */
  #divideBetweenSenders(calls: Runs[], bySecondSender: boolean): void {
    const half = Math.min(this.settings.slots, MAX_CLAIM) >> 1;
    if (Math.min(half, calls.length) < MIN_SHARE) return;
    for (const run of (bySecondSender ? calls.slice(0, half) : calls.slice(half)).flat()) {
      if (!(run instanceof IsolatedRun)) run.sender = this.#secondSender;
    }
  }

  async #start(runs: Runs): Promise<void> {
    const [run] = runs;
    const { alone_ms } = run.claim;
    this.#slots.add(run);
    const isIsolated = run instanceof IsolatedRun;
    for (const each of runs) this.#noteTimeout(each);
    if (!isIsolated) this.retirement?.countInvocation();
    while (this.#solo) await this.#solo;
    if (alone_ms !== undefined && !isIsolated) await this.#runAlone(run, alone_ms);
    await run.load();
    for (const each of runs) each.isLoaded = true;
    if (isIsolated) this.processes?.run(runs as Job);
    else invoke(runs);
  }

  /** Code without a timeout may block the event loop for as long as it likes. */
  #noteTimeout(run: Invocation): void {
    if (run.timeoutMs === undefined) return;
    this.#timeoutNotes.get(run)?.();
    this.#timeoutNotes.set(run, this.runningSteps.addRun(run.claim.lease, run.timeLeftMs));
  }

  /** The run has crashed a worker before. If it crashes this one too, it must take no other runs with it. */
  #runAlone(run: Invocation, atMostMs: number): Promise<void> {
    const effect = `This worker takes no other runs for up to ${atMostMs / 1000} s.`;
    this.hooks.warn(`run ${run.claim.run} is in isolation after a worker crash. ${effect}`);
    const isAlone = until(() => this.running().length === 0 || this.#isStopping, atMostMs);
    this.#solo = isAlone.then(async () => {
      await until(() => !this.held.has(run.claim.lease) || this.#isStopping, atMostMs);
      this.#solo = undefined;
      this.#claimIfFree();
    });
    return isAlone;
  }
}

/** Polls, because it is used only at shutdown and after a crash. */
async function until(condition: () => boolean, atMostMs: number): Promise<void> {
  const deadline = now() + atMostMs;
  while (!condition() && now() < deadline) await pause(5);
}
