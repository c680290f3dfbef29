// The state machine of one call of a handler.
//
// The handler opens operations and waits for them. Once it has settled, which means that its microtasks have run,
// `advance` does the first of these things that applies:
//
// 1. It delivers the outcome with the lowest seq. Every invocation of a run therefore sees the same outcomes in the
//    same order, and a race always has the same winner.
// 2. It has the server record where a cancellation request is thrown, which gives the request its place in that order.
// 3. It starts new work. This comes after all deliveries, so a branch that lost a race never starts anything again.
// 4. It suspends the run, if no step is executing and no response is outstanding.
//
// Every ending that the worker chooses goes through `endAtBoundary`, which first lets the executing steps be saved. Only
// a lost lease, the end of a shutdown's grace period and a handler that returns after a step has lost a race cut steps off.

import type { Outcome } from "../client/activity.js";
import { warningText } from "../client/descriptions.js";
import { inStep } from "../client/encrypted-parts.js";
import { BadValue, CancelRequested, DecryptionFailed, FlowFabricError, hasCode } from "../client/errors.js";
import type { Hooks } from "../client/hooks.js";
import { stringifyJson } from "../client/json.js";
import type { Encrypted } from "../client/keyring.js";
import { withField } from "../client/values.js";
import type { Definition } from "../definition.js";
import type { AbortedSteps } from "./aborted-steps.js";
import { CANCEL_STEP } from "./cancel-record.js";
import { Cancellation } from "./cancellation.js";
import { FailedSteps } from "./failed-steps.js";
import { ForgottenWork } from "./forgotten-work.js";
import type { HiddenProblems } from "./hidden-problems.js";
import { History, type HistoryCache, RECORDED_CALLS, type SavedStep, stepId } from "./history.js";
import { Operation, type Plan, type Turn } from "./operation.js";
import type { Call, ClaimedRun, CommandResult, LostEvent, StepName, StepPage, WireStep } from "./protocol.js";
import { RaceLosers } from "./race-losers.js";
import { RecentEmits } from "./recent-emits.js";
import { runningEntry, type RunningStep, type StepTracker } from "./running-steps.js";
import { Handover, type ShutdownNotice } from "./shutdown.js";
import { SparedCalls } from "./spared-calls.js";
import type { Stragglers } from "./stragglers.js";
import { clearTimeout, MAX_TIMER_MS, now, setImmediate, setTimeout } from "./timers.js";
import { abortAndWatch } from "./watched-abort.js";
import type { WorkerKeys } from "./worker-keys.js";

const MAX_STEPS = 10_000;
const REPORT_MARGIN_MS = 1000; // a failure must reach the server before the run times out, or its error is lost
const LINGER_MIN_STEPS = 50; // with a longer history, a run waits a few times the cost of a replay before it suspends
const STAY_CHECK_MS = 250; // how often a parent that stays in its worker checks for a shutdown
const MIN_HOLD_BACK_MS = 100;
const MARKED_COMMANDS = ["save_step", "fail_step", "acquire", "start_step", "wait", "start_child"];
const WAIT_COMMANDS = ["wait", "take_request", "start_child"];
export const RELEASE_DELAY_MS = 10_000;

/** The runs for which a handler is called once. Only a batch has several. */
export type Runs = [Invocation, ...Invocation[]];

/** `ends` is the invocation whose lease the command ends. */
export type Command = { body: string; lease: string; ends?: Invocation; resolve(result: CommandResult): void };

/** The worker, as an invocation sees it. */
export interface Host {
  readonly call: Call;
  readonly hooks: Hooks;
  readonly keys: WorkerKeys;
  readonly settings: { graceMs: number };
  readonly sender: { add(command: Command): void };
  readonly watcher: { watch(run: Invocation): void };
  readonly histories: HistoryCache;
  readonly runningSteps: StepTracker;
  readonly stragglers: Stragglers;
  /**
   * If it exists, the host kills the process at the step's timeout, and sends `fail_step` with these fields. If other
   * steps must be saved first, it calls `timeOut` instead.
   */
  enforceTimeout?(step: RunningStep, fields: object, timeOut: () => void): void;
  onTimeoutExtended?(run: Invocation, byMs: number): void;
  onFirstStep?(): void;
  onLeaseLost?(run: Invocation, event?: LostEvent): void;
  delayUndos?(run: Invocation): void;
  endUndecryptable(run: Invocation, error: DecryptionFailed, step?: WireStep): void;
  /** Returns whether the run waits for its children in this worker. Such a run has no slot. */
  setStaying?(run: Invocation, isWanted: boolean): boolean;
  /** `forget` is enough to end a lease that the server has suspended. An isolated process needs a last command. */
  readonly suspendsEarly?: boolean;
  forget(run: Invocation): void;
  lendSlot<T>(run: Invocation, wait: () => Promise<T>): Promise<T>;
}

export class Invocation {
  history = new History();
  readonly emits = new RecentEmits(this);
  /** The operations whose promises have not settled. */
  readonly pending = new Set<Operation>();
  /** Set once the worker knows that the run was asked to cancel. */
  cancellation?: Cancellation;
  readonly handover = new Handover((text) => this.host.hooks.warn(`run ${this.claim.run} ${text}`));
  /** The calls that have begun and whose outcomes the server doesn't have. */
  readonly unsaved = new Set<RunningStep>();
  abortedSteps?: AbortedSteps;
  sparedCalls?: SparedCalls;
  /** The recorded calls outside steps, once the handler has made one. */
  calls?: { readonly inFlight: number; save(): boolean; discardCausesOf(error: unknown): void };
  /** The invocation only replays a history, and must send nothing. */
  readonly isDryRun: boolean = false;
  hiddenProblems?: HiddenProblems;
  /** An error that fails the run even if the handler catches it. */
  violation?: Error;
  /** The longest delay that a `Snooze` has asked for, and the `running` entries of the steps that threw one. */
  snoozeMs?: number;
  snoozedSteps?: object[];
  /** Set if the run is an `afterFailure` handler. */
  failedSteps?: FailedSteps;
  /** Returns the completed step whose result has caused an error, so that a retry must not reuse it. */
  findUnusableStep?: (error: unknown) => StepName | undefined;
  /** The handler has read `task.abortSignal`. */
  hasAbortSignal = false;
  /** Set once that signal is aborted. */
  mayHaveNoticedAbort?: () => boolean;
  isLost = false;
  /** The run stays in the worker, but only waits for the server. */
  isIdle = false;
  /** Set when the invocation has finished. From then on its promises never settle. */
  outcome?: Outcome;
  /** What the handler threw, if the outcome is a failure. */
  failure: unknown;
  onEnd?: () => void;
  /** The callbacks of `task.onInvocationEnd`. */
  endCallbacks?: (() => void)[];
  /** A library may run steps in a callback that the handler's last `await` doesn't cover. */
  awaitLateCallbacks?: () => Promise<void>;
  readonly controller = new AbortController();
  /** The highest seq that the handler has received. */
  delivered = 0;
  /** The highest seq that an event has reported. */
  reported = 0;
  /** The steps that events have reported as ready. The watcher removes those that no longer are. */
  reportedReady?: Set<SavedStep>;
  /** The number of stream items outside steps. */
  emitted = 0;
  isLoaded = false;
  /** The runs for which the handler has been called, until it returns or throws. */
  inHandler?: Runs;
  /** Call it when the handler of a finished invocation can do no more. */
  onHandlerStopped?: () => void;
  /** Replaces the host's sender. All commands go through one sender, which keeps them in order. */
  sender?: Host["sender"];

  #beganAt = now();
  readonly #uses = new Map<SavedStep, number>();
  readonly #signalWaits: Operation[] = [];
  #withdrawals: { step: SavedStep; running?: object[] }[] = [];
  #turn: Turn = { followsCancel: false };
  #interrupted?: object[]; // the steps that were executing when the invocation finished
  #outstanding = 0; // attempts and requests in progress
  #onNothingOutstanding?: (() => void)[];
  #abandonedCalls?: Set<Promise<unknown>>; // that are still running
  #keyPrefixes?: Map<string, string>;
  #suspendTimer?: NodeJS.Timeout;
  #barriers = 0; // requests that must be answered before new work starts
  #pauses = 0; // requests that must be answered before anything is delivered
  #forgottenWork?: ForgottenWork;
  #raceLosers?: RaceLosers;
  #isAdvanceDue = false;
  #isStayGranted = false;
  #isStaying = false;
  #activeAt = 0;
  #earlySuspension?: { loss?: LostEvent }; // exists until that command has a result
  #ending?: { end: () => unknown; timers: NodeJS.Timeout[] };
  #onUnwound?: () => void;

  constructor(
    readonly claim: ClaimedRun,
    readonly definition: Definition,
    readonly host: Host,
  ) {
    this.receiveCancel(claim.cancel_requested);
  }

  /** Reads the run's saved steps, and waits for abandoned functions that are in its way. This may end the invocation. */
  async load(): Promise<void> {
    const { run, history, limits = [] } = this.claim;
    if (this.host.stragglers.size > 0) await this.waitForStragglers(run, [run, ...limits]);
    if (this.definition.isFailureHandler && !this.outcome) await this.#loadFailedSteps();
    if (!history || this.outcome) return;
    const cached = this.host.histories.take(run, history.id);
    this.history = (history.complete ? undefined : cached) ?? new History(history.id);
    this.history.claimed = history.last ?? 0;
    for (const step of history.steps ?? []) if (this.decrypt(inStep(step, "value"), step)) this.history.record(step);
    if (!history.complete) await this.refresh();
    this.history.markSeen(history.last);
  }

  async #loadFailedSteps(): Promise<void> {
    try {
      this.failedSteps = await FailedSteps.load(this.host.call, this.claim.lease);
    } catch {
      this.release(RELEASE_DELAY_MS);
    }
  }

  /**
   * Returns a promise if abandoned functions still hold something that `waiter` wants. Waiting here would use up the
   * run's timeout, so a run that has one waits in its queue, unless another of its steps is executing.
   */
  waitForStragglers(waiter: string, wanted: readonly string[]): Promise<unknown> | undefined {
    const blocking = this.host.stragglers.size > 0 ? this.host.stragglers.blocking(waiter, wanted) : undefined;
    const { timeout, deadline } = this.definition.options;
    const hasTimeout = timeout !== undefined || (deadline === undefined && this.timeoutMs !== undefined);
    if (!blocking || !hasTimeout || this.definition.isBatch) return blocking?.over;
    if ([...this.pending].filter(isAttempting).length > 1) return blocking.over;
    this.release(Math.ceil(Math.max(MIN_HOLD_BACK_MS, blocking.ageMs / 4)));
    return Promise.resolve();
  }

  /** Throws, before anything has had an effect, if one of the steps could not be saved. */
  open<T>(name: string, keys: string[], plan: Plan<T>, isCleanup: boolean): Operation<T> {
    this.#checkNewSteps(name, keys, plan);
    if (this.#uses.size === 0) this.host.onFirstStep?.();
    const steps = keys.map((key) => this.history.step(name, key, plan.kind));
    const operation = new Operation(plan, steps as [SavedStep], isCleanup, this.#turn, this);
    operation.ordinal = this.#uses.get(operation.steps[0]) ?? 0;
    for (const step of steps) this.#uses.set(step, (this.#uses.get(step) ?? 0) + 1);
    if (plan.isApproval) operation.steps[0].isApproval = true;
    if (plan.isApproval) this.#forgotten.approvals.push(operation);
    this.cancellation?.applyRecord(operation);
    this.abortedSteps?.noteOpened(operation);
    this.pending.add(operation);
    if (plan.returnsUnread) this.#signalWaits.push(operation);
    if (plan.returnsUnread) this.#raceLosers?.noteOpened(operation);
    this.notify();
    return operation;
  }

  /** Gives a group of children its keys, once its inputs have been matched. It keeps its first step. */
  replaceSteps(operation: Operation, keys: string[]): void {
    const { name, key: first } = operation.steps[0];
    this.#checkNewSteps(
      name,
      keys.filter((key) => key !== first),
      operation.plan,
    );
    const steps = keys.map((key) => this.history.step(name, key, "child"));
    for (const step of steps) this.#uses.set(step, 1);
    operation.replaceSteps(steps);
    this.cancellation?.applyRecord(operation);
  }

  /** The handler has cancelled the operation. Later invocations must not start it again. */
  abandon(operation: Operation, error: unknown): void {
    if (!this.pending.has(operation)) return;
    const hasRecord = this.cancellation?.hasWithdrawn(operation);
    operation.failure = { error, position: 0 };
    operation.promise.isAwaited = true;
    if (!hasRecord) this.withdraw(operation);
    this.#settle(operation);
  }

  /** Withdraws an operation that the handler has left behind. Its promise doesn't settle. */
  drop(operation: Operation): void {
    if (!this.cancellation?.hasWithdrawn(operation)) this.withdraw(operation);
    operation.failure ??= { error: undefined, position: Infinity };
    this.#close(operation);
  }

  noteRace(wait: Operation): void {
    (this.#raceLosers ??= new RaceLosers(this)).noteRace(wait, this.#turn);
  }

  /** A `task.race` has settled while one of its `async` functions was unfinished. */
  noteLosingBranch(): void {
    this.#turn.mayAbandon = true;
  }

  /** Returns whether the error fails the run unless the handler observes it later. */
  noteUnobserved(promise: Promise<unknown>, error: unknown): boolean {
    return this.#forgotten.noteRejection(promise, error);
  }

  /** Call it when the handler returns or continues as new. Returns a promise, or throws, if the run can't end yet. */
  finishForgottenWork(): Promise<void> | undefined {
    const mayHaveWork = this.#forgottenWork ?? (this.pending.size > 0 || this.claim.history);
    return !this.outcome && mayHaveWork ? this.#forgotten.finish(this.#turn) : undefined;
  }

  get #forgotten(): ForgottenWork {
    return (this.#forgottenWork ??= new ForgottenWork(this));
  }

  /** The handler has returned, so signals that it has not read go back to the mailbox. */
  withdrawSignalWaits(): void {
    for (const operation of this.pending) if (operation.plan.kind === "signal") this.withdraw(operation);
    for (const wait of this.#signalWaits) {
      if (!wait.isRead && !wait.failure && !this.pending.has(wait)) this.withdraw(wait);
    }
    this.#sendWithdrawals();
  }

  /** The handler has thrown after a cancellation request. Resolves once its other branches have cleaned up. */
  unwind(): Promise<void> | undefined {
    if (this.outcome || !this.cancellation) return undefined;
    for (let turn = this.#turn.previous; turn; turn = turn.previous) turn.hasLedToThrow = true;
    this.notify();
    return new Promise((resolve) => (this.#onUnwound = resolve));
  }

  get isUnwinding(): boolean {
    return this.#onUnwound !== undefined;
  }

  /** The handler is repeating code that it ran before its last wait. */
  get isReplaying(): boolean {
    return this.delivered < (this.claim.replays_before ?? 0);
  }

  /**
   * Calls `end` once no step or recorded call is in progress, or after `atMostMs`. Until then, nothing is started or
   * delivered. The first ending wins, and none is called if the invocation finishes in another way.
   */
  endAtBoundary(end: () => unknown, atMostMs = Infinity): void {
    if (this.outcome) return;
    const ending = (this.#ending ??= { end, timers: [] });
    const hasUnsavedCalls = this.calls?.inFlight && this.history.steps.size > 0;
    if (!hasUnsavedCalls && ![...this.pending].some(isAttempting)) ending.end();
    else if (atMostMs <= MAX_TIMER_MS) ending.timers.push(setTimeout(ending.end, atMostMs));
  }

  releaseAtBoundary(delayMs = 0): void {
    this.endAtBoundary(() => this.release(delayMs));
  }

  noteShutdown(notice: ShutdownNotice): void {
    this.handover.noteShutdown(notice);
  }

  /** How long a failure can wait for the executing steps. */
  get graceBeforeTimeoutMs(): number {
    const leftMs = this.timeLeftMs;
    return Math.min(this.host.settings.graceMs, Math.max(leftMs - REPORT_MARGIN_MS, leftMs / 2, 0));
  }

  /** The time left until the run's timeout or deadline. */
  get timeLeftMs(): number {
    return this.#beganAt + (this.timeoutMs ?? Infinity) - now();
  }

  extendTimeout(byMs: number): void {
    this.#beganAt += byMs;
    this.host.onTimeoutExtended?.(this, byMs);
  }

  /** A step that was undone has a prefix of its own, which gives it a new idempotency key. */
  keyPrefixOf(step: StepName): string | undefined {
    const { redone, idempotency_prefix } = this.claim;
    if (!redone) return idempotency_prefix;
    this.#keyPrefixes ??= new Map(redone.map((one) => [one.all_keys ? one.name : stepId(one), one.idempotency_prefix]));
    return this.#keyPrefixes.get(stepId(step)) ?? this.#keyPrefixes.get(step.name) ?? idempotency_prefix;
  }

  noteAbandonedCall(call: Promise<unknown>): void {
    const calls = (this.#abandonedCalls ??= new Set()).add(call);
    void Promise.allSettled([call]).then(() => calls.delete(call));
  }

  /** Resolves once the step functions of a finished invocation have returned, and their late results are saved. */
  async whenCallsAreOver(): Promise<void> {
    if (this.#outstanding > 0) await new Promise<void>((resolve) => (this.#onNothingOutstanding ??= []).push(resolve));
    if (this.#abandonedCalls) await Promise.allSettled(this.#abandonedCalls);
  }

  unsavedSteps(): object[] | undefined {
    return [...this.unsaved].map(runningEntry);
  }

  /** How long this invocation may take. */
  get timeoutMs(): number | undefined {
    return this.claim.timeout_ms;
  }

  /** An attempt asks again just before it calls the function, because it may have waited for a slot. */
  mayStart(operation: Operation): boolean {
    return this.pending.has(operation) && !operation.failure && !this.#ending && !this.cancellation?.holds(operation);
  }

  /** The field `running` of a command: the steps whose functions are executing, or were when the invocation finished. */
  running(operations: Iterable<Operation> = this.pending): object[] | undefined {
    if (this.outcome) return this.#interrupted;
    let entries: object[] | undefined;
    for (const { running } of operations) if (running) (entries ??= []).push(runningEntry(running));
    return entries;
  }

  /** A running handler that has no steps or waits is itself the call that a failure handler may undo. */
  isRunningWithoutSteps(): boolean {
    return !!this.inHandler && !this.definition.isBatch && this.#uses.size === 0 && !this.claim.history;
  }

  hasUsed(step: SavedStep): boolean {
    return this.#uses.has(step);
  }

  unusedSteps(): object[] {
    const saved = [...this.history.steps.values()].filter(
      (one) => one.name !== CANCEL_STEP && one.name !== RECORDED_CALLS && one.state !== "withdrawn",
    );
    return saved.filter((step) => !this.#uses.has(step)).map(({ name, key }) => ({ name, key }));
  }

  /** Sends a command, and returns its result as it is. `json` is its `value`, `values` or `input`. */
  send(type: string, fields: object, json?: string, ends?: Invocation): Promise<CommandResult> {
    const { lease, run } = this.claim;
    if (this.host.keys.encrypts) [fields, json] = this.host.keys.encryptCommand(run, type, fields, json);
    if (this.history.received.length > 0 && type !== "emit" && type !== "log") {
      fields = { ...fields, received: this.history.takeReceived() };
    }
    if (this.emitted > 0 && (type === "finish" || type === "continue_as_new")) {
      fields = { ...fields, emitted: this.emitted };
    }
    const field = type === "start_child" || type === "continue_as_new" ? "input" : type === "emit" ? "values" : "value";
    const body = withField(stringifyJson({ type, lease, ...fields }), field, json);
    return new Promise((resolve) => (this.sender ?? this.host.sender).add({ body, lease, ends, resolve }));
  }

  /** Sends a command. If the lease is lost, the invocation ends and the result is empty. */
  async post(type: string, fields: object, json?: string): Promise<CommandResult> {
    const result = await this.send(type, fields, json, this.outcome && this);
    if (result.cancel_requested !== undefined && !this.cancellation) this.notify(); // starts the grace period
    this.receiveCancel(result.cancel_requested);
    if (result.paused) this.handover.isPaused = true;
    for (const one of result.warnings ?? []) this.host.hooks.warn(warningText(one, this.claim.run, this.claim.task));
    if (result.error?.code !== "lease_lost") return result;
    this.lose();
    return {};
  }

  /** Sends a command about a step, and records the step's new state. Throws if the server rejects the command. */
  async request(type: string, step: Pick<SavedStep, "name" | "key" | "isCleanup">, fields: object, json?: string) {
    if (step.isCleanup && MARKED_COMMANDS.includes(type)) fields = { ...fields, cleanup: true };
    const name = type === "charge" ? undefined : step.name;
    const response = this.post(type, { name, key: step.key, started_after: this.delivered, ...fields }, json);
    if (WAIT_COMMANDS.includes(type) && this.#isLoneWait(step, fields)) this.holdBack(this.#suspendEarly(step, type));
    const result = await response;
    if (result.error) throw new FlowFabricError(result.error.message, result.error);
    if ("group_size" in fields && fields.group_size) this.#isStayGranted = !!result.stay;
    if (result.step && result.saved) result.step.value_types = (fields as Partial<WireStep>).value_types;
    if (result.step) this.receiveStep(result.step, result.saved ? json : undefined);
    return result;
  }

  /** Sends the command that ends the lease. If the server rejects it, the run must not stay leased. */
  async end(outcome: Outcome, type: string, fields: object): Promise<CommandResult> {
    if (!this.outcome && this.history.steps.size > 0) this.calls?.save();
    this.prepareEnding(outcome);
    const result = await this.post(type, { ...fields, running: this.running() });
    if (!result.error || type === "release") return result;
    this.host.hooks.warn(`run ${this.claim.run} will run again, because ${type} failed: ${result.error.message}`);
    return this.post("release", { delay_ms: RELEASE_DELAY_MS });
  }

  /** Stops the invocation, and keeps undos from overtaking the calls that will outlive its lease. */
  prepareEnding(outcome: Outcome): void {
    this.stop(outcome);
    const hasRunningCalls = this.#interrupted ?? this.#abandonedCalls?.size;
    if (hasRunningCalls) this.host.delayUndos?.(this);
  }

  stop(outcome: Outcome): void {
    if (!this.outcome && outcome === "interrupted") this.#noteStragglingHandler();
    // A failure drops the withdrawals that are still unsent, but the server must learn that their steps had started.
    const abandoned = this.#withdrawals.splice(0).flatMap(({ running }) => running ?? []);
    abandoned.push(...(this.snoozedSteps?.splice(0) ?? []));
    this.#interrupted = abandoned.length > 0 ? [...abandoned, ...(this.running() ?? [])] : this.running();
    this.outcome = outcome;
    this.cancellation?.stopGrace();
    for (const operation of this.pending) this.#close(operation, this.#abortDelayMs(operation));
    const abort = () => (this.mayHaveNoticedAbort ??= abortAndWatch(this.controller));
    if (this.sparedCalls) this.sparedCalls.add(abort);
    else if (outcome === "interrupted") abort();
    this.#ending?.timers.forEach(clearTimeout);
    clearTimeout(this.#suspendTimer);
    this.#onUnwound?.();
    this.endCallbacks?.splice(0).forEach((callback) => callback());
    this.onEnd?.();
  }

  /** Cleanup outlasts a lost lease, and the early report of a failure doesn't shorten the time of other steps. */
  #abortDelayMs({ isCleanup }: Operation): number {
    const { graceMs } = this.host.settings;
    if (this.isLost && (isCleanup || this.sparedCalls)) return graceMs;
    const isReportedEarly = this.outcome === "failed" && this.timeLeftMs <= 2 * REPORT_MARGIN_MS;
    return isReportedEarly ? Math.min(this.timeLeftMs, graceMs) : 0;
  }

  /** Cuts off the executing steps. */
  release(delayMs = 0): void {
    if (!this.outcome) void this.end("interrupted", "release", { delay_ms: delayMs });
  }

  /** The next invocation replays up to `continueAsNew`. */
  suspendBeforeRestart(): void {
    void this.end("suspended", "suspend", { after: this.history.seen, children: 1, cancel_seen: true });
  }

  lose(event?: LostEvent): void {
    if (this.isLost || (event && this.outcome)) return; // the run's own last command also causes that event
    if (event && this.#earlySuspension) return void (this.#earlySuspension.loss = event);
    this.isLost = true;
    if (!this.outcome) {
      const mayBeUndone = this.definition?.fields.after_failure ?? this.claim.parent;
      const isCalling = this.running() ?? this.isRunningWithoutSteps();
      if (mayBeUndone && this.host.onLeaseLost && isCalling) this.sparedCalls = new SparedCalls();
      this.stop("interrupted");
      this.host.forget(this);
    }
    this.host.onLeaseLost?.(this, event);
  }

  receiveCancel(reason: string | undefined): void {
    if (reason === undefined || this.cancellation) return;
    const mode = this.definition?.options.cancellation ?? "all"; // a run of an unknown task is only released
    const { graceMs } = this.host.settings;
    this.cancellation = new Cancellation(reason, this, { mode, graceMs });
  }

  receiveStep(step: WireStep, json?: string): void {
    if (this.decrypt(inStep(step, "value"), step)) this.history.record(step, json);
    this.notify();
  }

  /** If it returns false, the invocation starts and delivers nothing more. The handler never sees the error. */
  decrypt(parts: Encrypted[], step?: WireStep): boolean {
    try {
      if (parts.length > 0) this.host.keys.decryptNow(parts, (this.history.provenKeys ??= new Set()));
      return true;
    } catch (error) {
      if (!(error instanceof DecryptionFailed)) throw error;
      this.host.endUndecryptable(this, error, step);
      return false;
    }
  }

  /** Reads the steps after those that the invocation has seen. If that is impossible, the invocation ends. */
  async refresh(): Promise<void> {
    const { run, lease } = this.claim;
    try {
      for (let more = true; more && !this.outcome;) {
        const page = await this.host.call<StepPage>("steps", { run, lease, after: this.history.seen });
        for (const step of page.steps ?? []) this.receiveStep(step);
        this.history.markSeen(Math.max(0, ...(page.steps ?? []).map(({ seq = 0 }) => seq)));
        more = page.more ?? false;
      }
    } catch (error) {
      if (hasCode(error, "lease_lost")) this.release(RELEASE_DELAY_MS);
      else this.releaseAtBoundary(RELEASE_DELAY_MS);
    }
  }

  /** Immediates run after all microtasks, so the handler has settled by then. */
  notify(): void {
    this.isIdle = false;
    if (this.#isAdvanceDue || this.outcome) return;
    this.#isAdvanceDue = true;
    setImmediate(() => {
      this.#isAdvanceDue = false;
      if (!this.outcome && !this.#ending) this.#raceLosers?.withdrawRivals();
      if (!this.outcome) this.#advance([...this.pending]);
    });
  }

  /** Starts no new work until the request has been answered. */
  holdBack(request: Promise<unknown>): void {
    this.#barriers++;
    this.#track(request, () => this.#barriers--);
  }

  /** Delivers and starts nothing until the request has been answered. */
  pauseUntil(request: Promise<unknown>): void {
    this.#pauses++;
    this.#track(request, () => this.#pauses--);
  }

  delaySuspensionUntil(work: Promise<unknown>): void {
    this.#track(work);
  }

  /** Closes the operation's open steps on the server, before anything else is started. */
  withdraw(operation: Operation): void {
    const isOpen = ({ seq, kind, state }: SavedStep) => !seq || (kind === "signal" && state === "completed");
    const steps = operation.plan.isShared ? [] : operation.steps.filter(isOpen);
    for (const step of steps) this.#withdrawals.push({ step, running: this.running([operation]) });
  }

  /** A handler that awaits no operation is doing other work, and stops only when it returns or opens an operation. */
  #noteStragglingHandler(): void {
    if (!this.inHandler || [...this.pending].some(({ isAwaited }) => isAwaited)) return;
    const { hooks, settings, stragglers } = this.host;
    const stopped = new Promise<void>((resolve) => (this.onHandlerStopped = resolve));
    if (this.sparedCalls && this.isRunningWithoutSteps()) this.noteAbandonedCall(stopped);
    const holds = [...this.inHandler.map(({ claim }) => claim.run), ...(this.claim.limits ?? [])];
    stragglers.add(holds, stopped, settings.graceMs, () => {
      const problem = `the handler of run ${this.claim.run} is still running after its attempt ended`;
      hooks.warn(`${problem}, and now overlaps with other work. Pass task.abortSignal to what it awaits.`);
    });
  }

  #advance(pending: Operation[]): void {
    if (this.#ending) return this.endAtBoundary(this.#ending.end);
    if (this.#pauses > 0) return;
    this.#sendWithdrawals();
    const { cancellation } = this;
    if (cancellation?.isSending) return;
    cancellation?.noteBranches(pending);
    const isHeld = (one: Operation) => !one.isStarted && cancellation?.holds(one);
    const unordered = pending.filter((one) => one.plan.isUnordered && !one.failure && !isHeld(one));
    for (const operation of unordered) this.#start(operation);
    if (unordered[0]) return unordered[0].position === 0 ? this.#deliver(unordered[0], 0) : undefined;

    const positions = pending.map(({ position }) => position);
    const first = Math.min(...positions);
    if (first < Infinity) return this.#deliver(pending[positions.indexOf(first)]!, Math.floor(first));
    if (this.#barriers > 0 || cancellation?.send(pending)) return;
    if (this.#onUnwound && !cancellation?.hasCleanup(pending)) return this.#onUnwound();
    const forgotten = this.#forgottenWork;
    if (forgotten?.onFinished && this.#outstanding === 0 && !pending.some((one) => forgotten.isUnfinished(one))) {
      return forgotten.onFinished();
    }
    for (const operation of pending) if (!cancellation?.holds(operation)) this.#start(operation);
    if (this.#outstanding === 0) return this.#suspendOrWait(pending);
    if (pending.some(isAttempting) && !pending.every(isAttempting)) this.host.watcher.watch(this);
  }

  #start(operation: Operation): void {
    const fail = (error: unknown) => (operation.failure ??= { error, position: this.history.seen + 0.5 });
    for (const step of operation.due) {
      if (operation.plan.kind === "child" && this.handover.pausesBefore(operation)) this.releaseAtBoundary();
      if (this.#ending) return;
      this.calls?.save();
      step.isBusy = true;
      if (operation.isCleanup) step.isCleanup = true;
      this.#track(operation.plan.perform(step, operation).catch(fail), () => (step.isBusy = false));
    }
  }

  /** Keeps the run from being suspended until `work` has settled. */
  #track(work: Promise<unknown>, onSettled?: () => void): void {
    const finish = () => {
      if (--this.#outstanding === 0) this.#onNothingOutstanding?.forEach((resolve) => resolve());
      this.#activeAt = now();
      onSettled?.();
      this.notify();
    };
    this.#outstanding++;
    work.then(finish, finish);
  }

  #deliver(operation: Operation, seq: number): void {
    const mayBeOvertaken = seq > this.history.seen && this.pending.size > 1; // by a step that finished earlier
    if (mayBeOvertaken) return this.#barriers === 0 ? this.holdBack(this.refresh()) : undefined;
    if (operation.plan.kind === "child" && !operation.failure && operation.steps.some(isUnconfirmed)) {
      return this.#barriers === 0 ? this.holdBack(this.#confirmFailures(operation)) : undefined;
    }
    this.delivered = Math.max(this.delivered, seq);
    const isCancel = operation.failure?.error instanceof CancelRequested;
    operation.turn.hasContinued = true;
    if (operation.plan.kind === "sleep") operation.turn.hasSlept = true;
    this.#turn.isOver = true;
    const hasFailed = !!operation.failure || operation.steps.some(isUnsuccessful);
    this.#turn = {
      previous: operation.turn,
      followsCancel: isCancel || operation.turn.followsCancel,
      mayAbandon: !operation.isWork || hasFailed || operation.promise.isRaced,
      sleepName: operation.plan.kind === "sleep" ? operation.steps[0].name : undefined,
    };
    this.#settle(operation);
    if (isCancel) this.hiddenProblems?.forgetCancellation();
    if (isCancel) this.cancellation?.noteThrown(operation);
  }

  /** If a child has been retried, this releases the run, so that the next invocation waits for that child. */
  async #confirmFailures(group: Operation): Promise<void> {
    const failed = group.steps.filter(isUnconfirmed);
    const result = await this.post("confirm_failures", { steps: failed.map(({ name, key }) => ({ name, key })) });
    if (result.confirmed) for (const step of failed) step.unconfirmed = false;
    else this.releaseAtBoundary(result.error ? RELEASE_DELAY_MS : 0);
  }

  #suspendOrWait(pending: Operation[]): void {
    const isWaiting = this.#forgottenWork?.onFinished ?? pending.some(({ isAwaited }) => isAwaited);
    if (!isWaiting) return; // the handler is busy with something else
    if (this.calls?.save()) return;
    // A step that is held back although its retry is due would wake the run at once.
    if (this.cancellation && pending.some(({ due }) => due[0]?.state === "ready")) return this.host.watcher.watch(this);
    const retrying = pending.filter(({ steps }) => steps[0].state === "retrying");
    const stayMs = Math.max(...retrying.map(({ staysUntil }) => staysUntil)) - now();
    this.isIdle = stayMs > 0;
    if (this.isIdle) return this.#delaySuspension(stayMs);
    const mayStay = this.#isStayGranted && !this.cancellation && pending.every(({ plan }) => plan.kind === "child");
    this.isIdle = this.#setStaying(mayStay && pending.some(({ hasUnstarted }) => hasUnstarted));
    if (this.isIdle) return this.#delaySuspension(STAY_CHECK_MS);
    const needed = pending.filter(({ plan, failure }) => plan.kind === "child" && !failure).map(({ needed }) => needed);
    const lingerMs = this.#activeAt + this.#lingerMs() - now();
    if (lingerMs > 0 && (needed.length === 0 || needed.includes(1))) return this.#delaySuspension(lingerMs);
    const children = Math.min(MAX_STEPS, ...needed);
    const known = [...this.history.steps.values()].filter(({ state }) => state !== "absent");
    const fields = { after: this.history.seen, children, cancel_seen: !!this.cancellation, known_steps: known.length };
    this.host.histories.put(this.claim.run, this.history);
    void this.end("suspended", "suspend", fields);
  }

  /** Whether the run would be suspended as soon as the server has opened the step. */
  #isLoneWait(step: StepName, fields: { duration_ms?: number }): boolean {
    if (!this.host.suspendsEarly || this.pending.size !== 1 || this.#outstanding > 0) return false;
    const [wait] = this.pending;
    if (!wait?.isAwaited || wait.plan.isUnordered || wait.steps.length !== 1 || wait.steps[0] !== step) return false;
    const hasOtherWork = this.cancellation ?? this.#ending ?? this.calls?.inFlight;
    const hasRunningCalls = !!this.#abandonedCalls?.size || !!this.snoozedSteps?.length;
    const sleepMs = wait.plan.kind === "sleep" ? Math.max(0, fields.duration_ms ?? 0) : 0;
    return !hasOtherWork && !hasRunningCalls && sleepMs >= this.#lingerMs();
  }

  #lingerMs(): number {
    const count = this.history.steps.size;
    return count < LINGER_MIN_STEPS ? 0 : count / 10;
  }

  /**
   * Lets the suspension share the commit that opens the wait. The server suspends the run only if the named wait is open
   * and there is no news. A server that doesn't accept the name returns an error.
   */
  async #suspendEarly({ name, key }: StepName, type: string): Promise<void> {
    const known = [...this.history.steps.values()].filter(({ state }) => state !== "absent");
    const suspension: { loss?: LostEvent } = (this.#earlySuspension = {});
    const children = type === "start_child" ? 1 : MAX_STEPS;
    const fields = { name, key, after: this.history.seen, children, known_steps: known.length };
    const result = await this.post("suspend", fields);
    this.#earlySuspension = undefined;
    if (this.outcome) return;
    if (result.error ?? result.stay) return suspension.loss && this.lose(suspension.loss);
    this.host.histories.put(this.claim.run, this.history);
    this.stop("suspended");
    this.host.forget(this);
  }

  #setStaying(isWanted: boolean): boolean {
    if (isWanted || this.#isStaying) this.#isStaying = this.host.setStaying?.(this, isWanted) ?? false;
    return this.#isStaying;
  }

  #delaySuspension(ms: number): void {
    clearTimeout(this.#suspendTimer);
    this.#suspendTimer = setTimeout(() => this.notify(), Math.min(ms, MAX_TIMER_MS));
    this.host.watcher.watch(this);
  }

  #checkNewSteps(name: string, keys: string[], plan: Plan): void {
    const added = keys.filter((key) => this.#isNewStep(name, key, plan)).length;
    if (added === 0 || this.history.steps.size + added <= MAX_STEPS) return;
    const count = added + [...this.history.steps.values()].filter((step) => step.name !== RECORDED_CALLS).length;
    if (count <= MAX_STEPS) return;
    const problem = `the run would have ${count} steps, and the limit is ${MAX_STEPS}`;
    throw new BadValue(name, problem, "do more in each step, or use task.continueAsNew", "step_limit_exceeded");
  }

  #isNewStep(name: string, key: string, plan: Plan): boolean {
    const step = this.history.steps.get(stepId({ name, key }));
    if (step && step.kind !== plan.kind && step.state !== "withdrawn") {
      const existing = step.isApproval ? "an approval" : `a ${step.kind}`;
      throw new BadValue(name, `this run already has ${existing} with that name`, "use a different name");
    }
    if (step && this.#uses.has(step) && (!plan.isShared || plan.isUnordered)) {
      const problem = `this step name was used twice${key && ` with the key "${key}"`}`;
      throw new BadValue(name, problem, "give each call a key option");
    }
    return !step;
  }

  #sendWithdrawals(): void {
    for (const { step, running } of this.#withdrawals.splice(0)) {
      this.holdBack(this.request("withdraw", step, { running }));
    }
  }

  #settle(operation: Operation): void {
    this.#setStaying(false);
    this.#close(operation);
    this.#activeAt = now();
    operation.settle();
    this.notify();
  }

  #close(operation: Operation, abortDelayMs = 0): void {
    this.pending.delete(operation);
    operation.onClose?.();
    operation.abort?.(abortDelayMs);
  }
}

const isUnconfirmed = (step: SavedStep) => step.unconfirmed;
const isUnsuccessful = (step: SavedStep) => step.state === "failed";
const isAttempting = (operation: Operation) => operation.isAttempting;
