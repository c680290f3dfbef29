import { checkApprovers } from "./approvers.js";
import type { OutgoingCall } from "./client/call-recorder.js";
import { type AnySignals, type IfDeclared, parseWith, type SchemaOutput, type SignalName } from "./client/contract.js";
import { packFor, signalSchema, type TaskSpec } from "./client/contract.js";
import { BadValue, BudgetExceeded, type StepFailed } from "./client/errors.js";
import { checkEventName, checkSubject, MAX_EVENT_NAME_BYTES, subjectOf } from "./client/events.js";
import { childFields, childSpec, type ChildTask } from "./client/handle.js";
import { markHandled } from "./client/hooks.js";
import { limitPointers } from "./client/limit-keys.js";
import { RUN_OPTIONS, type RunOptions } from "./client/run-options.js";
import { unpack } from "./client/stored-values.js";
import { checkCount, checkOptions, checkText, encode, milliseconds, optionalMs, validate } from "./client/values.js";
import type { Duration, Schema, Stored } from "./client/values.js";
import { RETRY_OPTIONS } from "./definition.js";
import type { ApprovalOptions } from "./options.js";
import type { ChildOptions, GroupOptions, ListenOptions, SignalOptions, StartOptions } from "./options.js";
import type { Step, StepOptions, WaitOptions } from "./options.js";
import { AbortedSteps } from "./runtime/aborted-steps.js";
import { ChildGroup } from "./runtime/child-group.js";
import { startChild } from "./runtime/children.js";
import { endSuccessfully, endWithError, rejectWait, reportHiddenProblems } from "./runtime/ending.js";
import { ExposedValues } from "./runtime/exposed-values.js";
import { failureOf, RECORDED_CALLS, type SavedStep, sha256, valueOf } from "./runtime/history.js";
import { type MessageNames, type MessageValues, planReceive, type TaskMessage } from "./runtime/inbox.js";
import type { Invocation, Runs } from "./runtime/invocation.js";
import type { Operation, Plan } from "./runtime/operation.js";
import { progressFields } from "./runtime/progress.js";
import type { WireChild } from "./runtime/protocol.js";
import { race } from "./runtime/race.js";
import { StepEvents } from "./runtime/recent-emits.js";
import { RecordedCalls } from "./runtime/recorded-calls.js";
import { planRequest, requestStepName, type TaskRequest } from "./runtime/requests.js";
import { NESTED_STEP, type Scope, scopes } from "./runtime/scope.js";
import { warnIfItemIsNew } from "./runtime/skipped-items.js";
import { planStep } from "./runtime/step-attempt.js";
import { TaskPromise } from "./runtime/task-promise.js";
import { LIMIT_POINTERS } from "./runtime/worker-keys.js";

/** A child run that has started. */
export interface Child<Result> {
  readonly id: string;
  /** Waits for the child. Throws `StepFailed` if it did not complete. */
  result(options?: Omit<WaitOptions, "key">): Promise<Result>;
}

/** The outcome of a child of `task.allSettled`. */
export type Settled<Result> = { status: "fulfilled"; value: Result } | { status: "rejected"; reason: StepFailed };

/** The inputs of a group of children. */
export type Inputs<Input> = Iterable<NoInfer<Input>>;

/** The first argument of a batch handler. What it reports applies to every run of the batch. */
export type BatchTask = Pick<Task, "emit" | "expose" | "log" | "progress">;

const WAIT_OPTIONS = ["key", "signal", "cleanup"];
const STEP_OPTIONS = [...RETRY_OPTIONS, "timeout", "limits", "input", "atMostOnce", "schema", "undoes", "undoesAll"];
const YES = ["yes", "y", "ok", "true", "approve", "approved"];
const never = () => new Promise<never>(() => undefined);

/** Returns the task whose handler or step is running, or undefined outside a handler. */
export const currentTask = (): Task | undefined => scopes.getStore()?.task as Task | undefined;

/** Returns the step whose function is running, or undefined outside a step. */
export const currentStep = (): Step | undefined => scopes.getStore()?.step;

/**
 * The first argument of a handler. When the handler is waiting and no step is running, the run is suspended: the
 * pending promises never settle, and the handler is later called again with the saved outcomes.
 */
export class Task<Signals = AnySignals, Event = unknown, Values = "json"> {
  /** The run's ID. */
  readonly id: string;
  /** The key with which the run was submitted. */
  readonly key: string | undefined;
  readonly tags: Readonly<Record<string, string>>;
  /** Counted from 0. */
  readonly attempt: number;
  /** The scheduled time, if a schedule created the run. */
  readonly scheduledFor: Date | undefined;
  /** How many more attempts can follow a failure of this one. */
  readonly retriesLeft: number | undefined;
  /** When the run was created. */
  readonly createdAt: Date | undefined;
  readonly #runs: Runs;
  readonly #run: Invocation;
  readonly #scope: Scope;
  readonly #counts = new Map<string, number>();
  #exposedValues?: ExposedValues;
  #calls?: RecordedCalls;

  /** @internal */
  constructor(runs: Runs) {
    this.#runs = runs;
    this.#run = runs[0];
    this.#scope = { task: this, run: runs[0], emitted: 0 };
    if (!runs[0].definition.isBatch)
      this.#scope.recorder = (call, send, placeholder) => this.#record(call, send, placeholder);
    const { run, key, tags = {}, attempt = 0, scheduled_for, created_at, retries_left = 0 } = runs[0].claim;
    [this.id, this.key, this.tags, this.attempt] = [run, key, tags, attempt];
    this.scheduledFor = scheduled_for ? new Date(scheduled_for) : undefined;
    this.retriesLeft = retries_left;
    this.createdAt = new Date(created_at);
  }

  /** @internal */
  call(handler: (task: unknown, input: unknown) => unknown, input: unknown): unknown {
    return scopes.run(this.#scope, handler, this, input);
  }

  /** The subject of the event that started the run, or of its submission. Empty if the run has none. */
  get subject(): string {
    return subjectOf(this.tags);
  }

  /** Aborted when the worker no longer holds the run, because it was cancelled, timed out or was released. */
  get abortSignal(): AbortSignal {
    this.#run.hasAbortSignal = true;
    return this.#run.controller.signal;
  }

  /**
   * Calls `work` at least once and saves its result, which later invocations reuse. Throws `StepFailed`. A part of the
   * result that cannot be stored throws `BadValue` when you read it. With `schema`, you get the parsed saved result.
   * Promises in the result are awaited, and generators and other iterators are saved as arrays.
   */
  step<T>(
    name: string,
    work: (step: Step) => unknown,
    options: StepOptions & { schema: Schema<unknown, T> },
  ): Promise<T>;
  step<T>(name: string, work: (step: Step) => T, options?: StepOptions): Promise<Stored<Awaited<T>, Values>>;
  step(name: string, work: (step: Step) => unknown, options: StepOptions = {}): Promise<unknown> {
    return this.#open(name, options, STEP_OPTIONS, () => planStep(this.#scope, work, options));
  }

  /** Returns the store's time, which follows the test clock. It is saved as a step. */
  now(name: string, options: WaitOptions = {}): Promise<Date> {
    const fields = () => ({ clock: true });
    const read = (step: SavedStep) => new Date(valueOf<number>(step));
    return this.#open(name, options, [], () => this.#command("step", "save_step", fields, read));
  }

  /** Waits for a duration or until a date. The wait survives restarts, and a suspended run holds no memory. */
  sleep(name: string, until: Duration | Date, options: WaitOptions = {}): Promise<void> {
    const fields = () =>
      until instanceof Date
        ? { until: checkCount(Math.max(+until, 1), name, 1, 2 ** 53) }
        : { duration_ms: milliseconds(until, `duration of sleep "${name}"`, true) };
    return this.#open(name, options, [], () => this.#command("sleep", "wait", fields, (step) => void valueOf(step)));
  }

  /** Waits for a signal and returns its value. A signal that doesn't fit `schema` is set aside. Throws `TimeoutError`. */
  signal<T = unknown>(
    name: IfDeclared<Signals, never, string>,
    options?: SignalOptions & { schema?: Schema<unknown, T> },
  ): Promise<T>;
  signal<Name extends SignalName<Signals>>(
    name: Name,
    options?: SignalOptions,
  ): Promise<SchemaOutput<Signals[Name & keyof Signals]>>;
  signal<T>(name: string, options: SignalOptions & { schema?: Schema<unknown, T> } = {}): Promise<T> {
    const schema = options.schema ?? (signalSchema(this.#run.definition.spec, name) as typeof options.schema);
    return this.#waitForSignal<T>(name, options, undefined, (step) => this.#readMessage<T>(name, step, schema));
  }

  /**
   * Waits for a request from `run.request`, and returns it so that you can reply. A request that doesn't fit `schema` is
   * rejected, and the wait continues. Throws `TimeoutError`.
   */
  request<T = unknown>(
    name: string,
    options: SignalOptions & { schema?: Schema<unknown, T> } = {},
  ): Promise<TaskRequest<T>> {
    return this.#open(requestStepName("request", name), options, ["timeout", "schema"], (key) =>
      planRequest(this.#run, name, options, (reply) =>
        this.#open(requestStepName("reply", name), { key, cleanup: true }, [], () => reply),
      ),
    );
  }

  /**
   * Waits for the oldest unread message among 1 to 32 signals and requests. Unlike a race, this keeps the order of
   * messages with different names. Invalid values are handled as in `signal` and `request`. Throws `TimeoutError`.
   */
  receive<const S extends MessageNames<SignalName<Signals>> = [], const R extends MessageNames = []>(
    name: string,
    options: SignalOptions & { signals?: S; requests?: R },
  ): Promise<TaskMessage<MessageValues<S, Signals>, MessageValues<R>>> {
    return this.#open(name, options, ["signals", "requests", "timeout"], (key) =>
      planReceive(this.#run, options, (reply) =>
        this.#open(requestStepName("reply", `to ${name}`), { key, cleanup: true }, [], () => reply),
      ),
    ) as Promise<never>;
  }

  /**
   * Waits for a published event and returns its value. You get the oldest match since the run was created that the run
   * has not taken yet. An event that doesn't fit `schema` is skipped. Throws `TimeoutError`.
   */
  listen<T = unknown>(name: string, options: ListenOptions & { schema?: Schema<unknown, T> } = {}): Promise<T> {
    const { subject, timeout, schema } = options;
    const fields = () => {
      this.#warnOfRaceLoser(name, subject ?? this.subject);
      return { event: name, subject: checkSubject(subject), duration_ms: optionalMs(timeout, "timeout", true) };
    };
    const read = (step: SavedStep) => this.#readMessage<T>(name, step, schema);
    return this.#open(listenStepName(name), options, ["subject", "timeout", "schema"], () => {
      checkEventName(name);
      const traits = { returnsUnread: true, mayWaitForever: timeout === undefined };
      const plan = this.#command<T>("signal", "wait", fields, read);
      return { ...plan, ...traits, takes: "event", subject: subject ?? this.subject };
    });
  }

  /** Waits until a person answers the question, and returns whether it was approved. Throws `TimeoutError`. */
  approval(name: string, question: string, options: ApprovalOptions = {}): Promise<boolean> {
    const isYes = (step: SavedStep) => YES.includes(String(valueOf(step)).trim().toLowerCase());
    return this.#waitForSignal(name, options, question, isYes);
  }

  /** Takes all unread signals with this name, oldest first, without waiting. It logs and skips invalid ones. */
  signals<T = unknown>(name: IfDeclared<Signals, never, string>, options?: WaitOptions): Promise<T[]>;
  signals<Name extends SignalName<Signals>>(
    name: Name,
    options?: WaitOptions,
  ): Promise<SchemaOutput<Signals[Name & keyof Signals]>[]>;
  signals(name: string, options: WaitOptions = {}): Promise<unknown[]> {
    const schema = signalSchema(this.#run.definition.spec, name);
    const skip = (error: Error) => (this.log(`skipped an invalid signal: ${error.message}`), []);
    const parse = (value: unknown) => validate(schema!, value, name).then((parsed) => [parsed], skip);
    const parseAll = async (step: SavedStep) => (await Promise.all(valueOf<unknown[]>(step).map(parse))).flat();
    const plan = this.#command(
      "step",
      "take_signals",
      () => ({ signal: name }),
      schema ? parseAll : valueOf<unknown[]>,
    );
    return this.#open(`signals ${name}`, options, [], () => plan);
  }

  /** Starts a child run and returns its result. Throws `StepFailed` if the child did not complete. */
  run<I, R>(name: string, child: ChildTask<I, R>, input: NoInfer<I>, options: ChildOptions = {}): Promise<R> {
    return this.#open(name, options, RUN_OPTIONS, () => this.#child(childSpec(child), input, options, resultOf<R>));
  }

  /** Starts a child run without waiting for it. A `detached` child outlives this run, and has no `result` here. */
  start<I, R>(name: string, child: ChildTask<I, R>, input: NoInfer<I>, options: StartOptions = {}): Promise<Child<R>> {
    const { key, detached } = options;
    const result = (waitOptions: WaitOptions = {}) =>
      this.#open(name, { ...waitOptions, key }, [], () => {
        if (detached) throw new BadValue(name, "the child is detached", "use app.run(child.id).result()");
        return { kind: "child", isShared: true, perform: never, read: (step) => resultOf<R>(step, childSpec(child)) };
      });
    return this.#open(name, options, [...RUN_OPTIONS, "detached"], () => {
      const plan = this.#child(childSpec(child), input, options, (step) => ({ id: step.child!, result }));
      return { ...plan, isUnordered: true, isShared: true };
    });
  }

  /**
   * Runs a child for each input and returns the results in order. It throws only after all have finished. A replay
   * matches the inputs to the started children in any order. It also waits for a started child whose input is missing,
   * and throws that child's failure. If a new input has replaced that of a started child, the run fails.
   */
  all<I, R>(name: string, child: ChildTask<I, R>, inputs: Inputs<I>, options?: GroupOptions): Promise<R[]> {
    return this.#children(name, child, inputs, options, resultOf<R>);
  }

  /** Like `all`, but reports each child's outcome as `Promise.allSettled` does. */
  allSettled<I, R>(name: string, child: ChildTask<I, R>, inputs: Inputs<I>, options?: GroupOptions) {
    return this.#children(name, child, inputs, options, (step, spec): Settled<R> | Promise<Settled<R>> => {
      const fulfilled = (value: R) => ({ status: "fulfilled" as const, value });
      if (step.state === "completed" && spec.result) return Promise.resolve(resultOf<R>(step, spec)).then(fulfilled);
      if (step.state === "completed") return fulfilled(valueOf<R>(step));
      return { status: "rejected", reason: failureOf(step) };
    });
  }

  /**
   * Like `Promise.race`, but also cancels the losers that are steps, waits or children. A loser that is an `async`
   * function is abandoned when the handler returns.
   */
  race<const T extends readonly unknown[]>(contenders: T): Promise<Awaited<T[number]>> {
    return markHandled(race(this.#run, contenders));
  }

  /** Adds to the run's usage of a unit and returns the total. Throws `BudgetExceeded` if that is over the budget. */
  charge(unit: string, amount: number, options: Pick<WaitOptions, "key"> = {}): Promise<number> {
    const read = (step: SavedStep) => {
      const [used, limit = Infinity] = [valueOf<number>(step), this.#run.definition.options.budget?.[unit]];
      if (used <= limit) return used;
      const about = { code: "budget_exceeded", field: unit, advice: "raise the task's budget, or catch this error" };
      throw new BudgetExceeded(`the run has used ${used} ${unit}, and its budget is ${limit}`, about);
    };
    return this.#open(`charge ${unit}`, { ...options, cleanup: true }, [], (key) => {
      checkCount(amount, "amount", 0, Number.MAX_SAFE_INTEGER);
      const keys = [key || `#${this.#count(`charge ${unit}`)}`];
      return { ...this.#command("step", "charge", () => ({ unit, amount }), read), keys, isShared: true };
    });
  }

  /** Restarts the run with new input and no saved steps. The promise never resolves. */
  continueAsNew(input?: unknown): Promise<never> {
    return this.#open("continueAsNew", {}, [], () => {
      reportHiddenProblems(this.#run);
      const { hash, spec } = this.#run.definition;
      const { json, types } = packFor(spec, input, "input");
      const fields = { definition: hash, input_types: types, [LIMIT_POINTERS]: limitPointers(spec) };
      const restart = () => {
        if (this.#run.outcome) return;
        if (this.#run.cancellation?.askChildrenBeforeRestart()) this.#run.suspendBeforeRestart();
        else void endSuccessfully(this.#run, "continue_as_new", fields, json);
      };
      const finishing = this.#run.finishForgottenWork();
      if (finishing) finishing.then(restart, (error) => endWithError(this.#run, error));
      else restart();
      return { kind: "step", keys: [], perform: never, read: never };
    });
  }

  /**
   * Calls `callback` when this invocation ends for any reason, including a suspension. Use it to close a client that
   * several steps share. The callback is not awaited and cannot run steps. Its error is only logged.
   */
  onInvocationEnd(callback: () => unknown): void {
    if (typeof callback !== "function") throw new BadValue("callback", "it is not a function", "pass () => close()");
    const call = () => void this.#run.host.hooks.callSafely("an onInvocationEnd callback", callback);
    if (this.#run.outcome) call();
    else (this.#run.endCallbacks ??= []).unshift(call);
  }

  /** Appends a value of up to 64 KiB to the run's stream. Concurrent branches must emit inside steps. */
  emit(value: Event): void {
    const json = encode(value, "event", 65_536) ?? "null";
    this.#run.host.keys.checkMessageSize(json, "event");
    const scope = this.#currentScope();
    const [step, position] = [scope.step, scope.emitted++];
    if (step) (scope.events ??= new StepEvents()).add(json);
    if (scope.isOver) return;
    const runs = this.#runs.filter(({ claim }) => step ?? position >= (claim.emitted ?? 0));
    if (runs.length === 0) warnIfItemIsNew(this.#run);
    if (step) scope.sent = scope.emitted;
    else for (const run of runs) if (!run.outcome) run.emitted = scope.emitted;
    this.#report(runs, "emit", { position, name: step?.name, key: step?.key, attempt: step?.attempt }, `[${json}]`);
  }

  /** Sets a value of up to 64 KiB that `run.value` can read. It is not a step, and a replay never restores an older one. */
  expose(name: string, value: unknown): void {
    (this.#exposedValues ??= new ExposedValues(this.#runs)).expose(this.#currentScope(), name, value);
  }

  /** Writes a line to the run's log. A line that a later invocation writes again is stored once. */
  log(message: string): void {
    const pieces = this.#run.host.keys.encrypts ? /.{1,12000}/gsu : /.{1,16000}/gsu;
    // The prefix changes with `continueAsNew`. Until then, the IDs stay those that an older SDK may have used.
    const prefix = this.#run.claim.idempotency_prefix ?? "";
    const salt = prefix.endsWith("\n0\n") ? "" : prefix;
    for (const [text] of `${message}\n`.replace(/\p{Surrogate}/gu, "\ufffd").matchAll(pieces)) {
      const content = this.#currentScope().step ? crypto.randomUUID() : sha256(salt + text);
      this.#report(this.#runs, "log", { text, id: `${content}/${this.#count(content)}` });
    }
  }

  /**
   * Reports the run's progress as a percentage, a message or both. It clamps the percentage, and ignores NaN. A replay
   * doesn't move the progress backwards.
   */
  progress(percent?: number, message?: string): void {
    const fields = progressFields(this.#run, percent, message);
    if (this.#currentScope().step) this.#report(this.#runs, "progress", fields);
    else if (!this.#run.isReplaying)
      this.#report(this.#runs, "progress", { ...fields, started_after: this.#run.delivered });
  }

  #record<T>(call: OutgoingCall, send: () => Promise<T>, placeholder: T): Promise<T> {
    const run = this.#run;
    if (run.outcome) return run.isDryRun ? never() : send();
    run.calls = this.#calls ??= new RecordedCalls(run);
    return this.#calls.send(call, send, placeholder);
  }

  /** Reads the value of a signal or a published event. */
  #readMessage<T>(name: string, step: SavedStep, schema: Schema<unknown, T> | undefined) {
    const reject = (error: unknown) => rejectWait(this.#run, error, step);
    return schema ? validate(schema, valueOf(step), name).catch(reject) : valueOf<T>(step);
  }

  #warnOfRaceLoser(event: string, subject: string): void {
    const name = listenStepName(event);
    const isRival = ({ plan, steps: [step], hasLostRace }: Operation) =>
      step.name === name && step.state === "waiting" && plan.subject === subject && hasLostRace;
    if (![...this.#run.pending].some(isRival)) return;
    const problem = `run ${this.id} listens for "${event}" again, but a listen that lost an earlier race is still open`;
    this.#run.host.hooks.warn(`${problem} and will take the next event. Use task.race, which withdraws its losers.`);
  }

  /** Sends a command whose failure doesn't fail the run. */
  #report(runs: Invocation[], type: string, fields: object, events?: string): void {
    const scope = this.#currentScope();
    for (const run of runs.filter(({ outcome }) => !outcome)) {
      const sent = events ? run.emits.send(scope, fields, events) : run.post(type, fields);
      void sent.then(({ error }) => {
        if (error && !scope.hasWarned) run.host.hooks.warn(`${type} failed in run ${run.claim.run}: ${error.message}`);
        if (error) scope.hasWarned = true;
      });
    }
  }

  /** One command creates the step, and the server finishes it. A saved step ignores `fields`, even if they are invalid. */
  #command<T>(kind: Plan["kind"], type: string, fields: () => object, read: Read<T>): Plan<T> {
    return { kind, perform: async (step) => this.#run.request(type, step, fields()), read: (step) => read(step) };
  }

  #waitForSignal<T>(name: string, options: ApprovalOptions, question: string | undefined, read: Read<T>): Promise<T> {
    const { approvers } = options;
    const fields = () => {
      if (approvers !== undefined) checkApprovers(approvers);
      return { signal: name, question, approvers, duration_ms: optionalMs(options.timeout, "timeout", true) };
    };
    const traits = { returnsUnread: question === undefined, mayWaitForever: options.timeout === undefined };
    const plan = { ...this.#command("signal", "wait", fields, read), ...traits, isApproval: question !== undefined };
    const allowed = question === undefined ? ["timeout", "schema"] : ["timeout", "schema", "approvers"];
    return this.#open(name, options, allowed, () => plan);
  }

  #childFields(spec: TaskSpec, input: unknown, options: RunOptions) {
    return { ...childFields(spec, input, options), [LIMIT_POINTERS]: limitPointers(spec) };
  }

  #child<T>(spec: TaskSpec, input: unknown, options: StartOptions, read: ReadChild<T>): Plan<T> {
    const { json, types } = packFor(spec, input, "input");
    const fields = { ...this.#childFields(spec, input, options), detached: options.detached, input_types: types };
    const perform = (step: SavedStep) => startChild(this.#run, step, [fields, json]);
    return { kind: "child", perform, read: (step) => read(step, spec) };
  }

  #children<I, T>(
    name: string,
    child: ChildTask<I, unknown>,
    inputs: Iterable<I>,
    options: GroupOptions = {},
    read: ReadChild<T>,
  ) {
    return this.#open<T[]>(name, options, [...RUN_OPTIONS, "concurrency"], (key) => {
      const spec = childSpec(child);
      const shared = spec.defaults ? undefined : this.#childFields(spec, undefined, options);
      const prepare = (input: I, at: number) => {
        const { json, types } = packFor(spec, input, `inputs[${at}]`);
        const fields = shared ?? this.#childFields(spec, input, options);
        return [types ? { ...fields, input_types: types } : fields, json] as const;
      };
      const fieldsOfOmitted = ({ task, input, input_types }: WireChild) => {
        const own = task === spec.name ? spec : { name: task! };
        return {
          ...this.#childFields(own, unpack(structuredClone(input), input_types, "input"), options),
          input_types,
        };
      };
      const concurrency = checkCount(options.concurrency ?? 10_000, "concurrency", 1);
      const group = new ChildGroup(
        this.#run,
        { name, scope: key, concurrency },
        [...inputs].map(prepare),
        fieldsOfOmitted,
      );
      return {
        kind: "child",
        keys: group.keys,
        concurrency,
        onOpen: (operation) => group.attach(operation),
        perform: (step) => group.start(step),
        read: (_, steps) => {
          const [listed, omitted] = group.split(steps);
          for (const step of omitted) if (step.state !== "completed") throw failureOf(step);
          if (spec.result) return Promise.all(listed.map(async (step) => read(step, spec)));
          return listed.map((step) => read(step, spec) as T);
        },
      };
    });
  }

  #open<T>(name: string, options: WaitOptions, known: string[], prepare: (key: string) => Plan<T>): Promise<T> {
    const run = this.#run;
    if (run.outcome === "suspended") {
      const advice = "Outside steps, await only promises from `task`.";
      run.host.hooks.warn(`run ${this.id} reached "${name}" after it was suspended. ${advice}`);
    } else if (run.outcome === "completed" || run.outcome === "continued") {
      const problem = `run ${this.id} reached "${name}" after its task had returned, so that step or wait was skipped`;
      const advice = run.awaitLateCallbacks ? ", or pass the AI SDK's onFinish to durable()" : "";
      run.host.hooks.warn(`${problem}. Await the code that starts it${advice}.`, true);
    }
    run.onHandlerStopped?.();
    if (run.outcome) return never();
    try {
      const { signal, cleanup = false } = options;
      const key = String(options.key ?? "");
      signal?.throwIfAborted();
      checkText(name, "name", 1, 128);
      if (name === RECORDED_CALLS) throw new BadValue("name", `"${name}" is reserved`, "use another name");
      checkText(key, "key", 0, 256);
      checkOptions(options, [...WAIT_OPTIONS, ...known]);
      if (this.#currentScope().step || run.definition.isBatch) {
        throw new BadValue(name, NESTED_STEP, "call it from a task's handler");
      }
      const plan = prepare(key);
      if (plan.keys?.length === 0) return Promise.resolve(plan.read(undefined!, []));
      const operation = run.open(name, plan.keys ?? [key], plan, cleanup);
      plan.onOpen?.(operation);
      if (plan.returnsUnread)
        operation.reopen = () => this.#open(name, { ...options, key: repeatKey(key) }, known, prepare);
      const abandon = () => {
        (run.abortedSteps ??= new AbortedSteps()).noteAborted(operation, signal?.reason);
        run.abandon(operation, signal?.reason);
      };
      signal?.addEventListener("abort", abandon);
      operation.onClose = () => signal?.removeEventListener("abort", abandon);
      return operation.promise;
    } catch (error) {
      const rejected = new TaskPromise<T>((_, reject) => reject(error));
      rejected.markHandled();
      if (!options?.signal?.aborted) run.noteUnobserved(rejected, error);
      return rejected;
    }
  }

  #currentScope(): Scope {
    const scope = scopes.getStore();
    return scope?.task === this && scope.step ? scope : this.#scope;
  }

  #count(what: string): number {
    const count = (this.#counts.get(what) ?? 0) + 1;
    this.#counts.set(what, count);
    return count;
  }
}

type Read<T> = (step: SavedStep) => T | PromiseLike<T>;
type ReadChild<T> = (step: SavedStep, spec: TaskSpec) => T | PromiseLike<T>;

const resultOf = <R>(step: SavedStep, spec: TaskSpec) => parseWith<R>(spec.result, valueOf(step), "result");

/** The key of a wait that had lost a race, and that the handler reads after all. Every SDK must use this format. */
function repeatKey(key: string): string {
  return Buffer.byteLength(`${key}#again`) > 256 ? sha256(`${key}#again`) : `${key}#again`;
}

/** Every SDK must use this format. */
function listenStepName(event: string): string {
  return `event ${Buffer.byteLength(`event ${event}`) > MAX_EVENT_NAME_BYTES ? sha256(event) : event}`;
}
