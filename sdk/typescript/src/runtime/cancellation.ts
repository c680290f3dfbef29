// Brings a cancellation request to the operations of one invocation.
//
// The server picks the receivers, and saves a record for each: a failed step whose seq gives the request its place
// among the run's outcomes. An operation that has a record takes its outcome from the record alone, live and on replay.

import { CancelRequested } from "../client/errors.js";
import { recordOf } from "./cancel-record.js";
import { type SavedStep, stepId } from "./history.js";
import { LegacyCancellation, type LegacyOwner } from "./legacy-cancellation.js";
import type { Operation } from "./operation.js";
import type { ClaimedRun, CommandResult, WireStep } from "./protocol.js";
import { clearTimeout, MAX_TIMER_MS, setTimeout } from "./timers.js";

const MAX_ROUNDS_AFTER_THROW = 1000; // a branch that swallows the request in a loop must not keep the run alive
const ASK_CHILD_ORDINAL = 1_000_000; // of the record that waits for a spared child; no operation has this ordinal

/** The invocation, as its cancellation sees it. */
interface Owner extends LegacyOwner {
  readonly claim: ClaimedRun;
  /** The handler has thrown, and only the cleanup of its other branches is left. */
  readonly isUnwinding: boolean;
  running(): object[] | undefined;
  post(type: string, fields: object): Promise<CommandResult>;
  receiveStep(step: WireStep): void;
  refresh(): Promise<void>;
  holdBack(request: Promise<unknown>): void;
  notify(): void;
}

interface Rules {
  mode: "all" | "once";
  graceMs: number;
}

export class Cancellation {
  /** The handler has received the request in this invocation. */
  hasThrown = false;
  /** The server may be replacing outcomes, so none may be delivered. */
  isSending = false;
  /** The records that the server finishes once the receivers' children have stopped. */
  #openRecords: SavedStep[] = [];
  /** Under "once": the operations that were open when the first receiver's branch had nothing left to do. */
  #others?: ReadonlySet<Operation>;
  readonly #legacy: LegacyCancellation;
  /** The children from `task.start` whose `result` has received the request. */
  readonly #sparedChildren = new Set<SavedStep>();
  #graceTimer?: NodeJS.Timeout;
  #isGraceOver = false;
  #roundsAfterThrow = 0;

  constructor(
    readonly reason: string,
    private readonly run: Owner,
    private readonly rules: Rules,
  ) {
    this.#legacy = new LegacyCancellation(run);
  }

  /** If the operation has a record, the record becomes its outcome. Returns whether that is news. */
  applyRecord(operation: Operation): boolean {
    const record = operation.failure ? undefined : this.run.history.steps.get(stepId(recordOf(operation)));
    if (!record) {
      if (this.#hasRunUnderOnce(operation)) this.rules.mode = "once";
      return false;
    }
    if (!record.seq) this.#openRecords.push(record);
    if (isChildResult(operation)) this.#sparedChildren.add(operation.steps[0]);
    operation.failure = {
      error: this.#error(),
      get position() {
        return record.seq || Infinity;
      },
    };
    return true;
  }

  /** Call it whenever the handler has settled, so that every invocation chooses the same operations. */
  noteBranches(pending: Operation[]): void {
    if (this.rules.mode === "all" || !this.hasThrown || this.#others) return;
    if (!pending.some((one) => one.turn.followsCancel && !one.isLeftOver)) this.#others = new Set(pending);
  }

  /** The handler has received the request from this operation. */
  noteThrown(operation: Operation): void {
    this.hasThrown = true;
    this.#legacy.noteThrown(operation);
  }

  /** Whether the server has withdrawn the operation's step, because the operation receives the request. */
  hasWithdrawn(operation: Operation): boolean {
    return operation.failure?.error instanceof CancelRequested;
  }

  /** Whether the operation must not start a step now. */
  holds(operation: Operation): boolean {
    if (this.#mayReceive(operation)) return true;
    const { plan } = operation;
    if (plan.kind === "sleep" || plan.kind === "signal") return false;
    // A compensation must not overtake the effect of a child or of another branch.
    if (!plan.isUnordered && this.#openRecords.some(({ seq }) => !seq)) return true;
    if (isCompensation(operation) && this.#unfinishedChildren().length > 0) return true;
    return (
      this.rules.mode === "once" && !this.#others && !this.#isCleanup(operation) && !this.#legacy.spares(operation)
    );
  }

  /** Whether a branch still cleans up, or has yet to receive the request. */
  hasCleanup(pending: Operation[]): boolean {
    this.#openRecords = this.#openRecords.filter(({ seq }) => !seq);
    const isDue = (one: Operation) =>
      this.#isCleanup(one) ? !one.isLeftOver : this.#mayReceive(one) && !this.#isSpent;
    return this.#openRecords.length > 0 || pending.some(isDue);
  }

  /** Call it once all known outcomes are delivered. Returns true if it has asked the server to save records. */
  send(pending: Operation[]): boolean {
    const candidates = this.#isSpent ? [] : pending.filter((one) => this.#mayReceive(one));
    const isSent = this.#askServer(candidates, pending);
    if (isSent && this.run.isUnwinding) this.#roundsAfterThrow++;
    return isSent || (pending.some((one) => isCompensation(one) && one.due.length > 0) && this.#askChildren());
  }

  /** Continuing as new would cancel spared children without cleanup. Returns true if the run must wait for them. */
  askChildrenBeforeRestart(): boolean {
    return this.#askChildren() || this.#unfinishedChildren().length > 0;
  }

  stopGrace(): void {
    clearTimeout(this.#graceTimer);
    this.#graceTimer = undefined;
    this.#isGraceOver = false;
  }

  get #isSpent(): boolean {
    return this.#roundsAfterThrow >= MAX_ROUNDS_AFTER_THROW;
  }

  /** If a worker of protocol 1 has started an unmarked step after the request, the run stays under "once". */
  #hasRunUnderOnce({ isCleanup, plan, turn, steps: [{ state }] }: Operation): boolean {
    const hasStarted = state !== "absent" && state !== "withdrawn";
    return !!this.run.claim.lenient && turn.followsCancel && hasStarted && !isCleanup && !plan.isShared;
  }

  #isCleanup(operation: Operation): boolean {
    return operation.isCleanup || (this.rules.mode === "once" && operation.turn.followsCancel);
  }

  #mayReceive(operation: Operation): boolean {
    if (operation.failure || this.#isCleanup(operation) || this.#legacy.spares(operation)) return false;
    if (this.rules.mode === "all" || this.run.isUnwinding) return true;
    return this.hasThrown ? (this.#others?.has(operation) ?? false) : this.#openRecords.length === 0;
  }

  #askServer(candidates: Operation[], pending: Operation[]): boolean {
    if (candidates.length === 0) this.stopGrace();
    if (candidates.length === 0 || this.#isWaitingFor(pending)) return false;
    this.stopGrace();
    this.isSending = true;
    this.run.holdBack(this.#deliverCancel(candidates).finally(() => (this.isSending = false)));
    return true;
  }

  /** The spared children that a compensation must wait for. */
  #unfinishedChildren(): SavedStep[] {
    return [...this.#sparedChildren].filter((child) => !child.seq && !this.#recordOfChild(child)?.seq);
  }

  #recordOfChild(child: SavedStep): SavedStep | undefined {
    return this.run.history.steps.get(stepId(recordOf({ steps: [child], ordinal: ASK_CHILD_ORDINAL })));
  }

  /** Asks the spared children to cancel. Returns true if it has sent a command. */
  #askChildren(): boolean {
    const { run } = this;
    const children = this.#unfinishedChildren().filter((child) => !this.#recordOfChild(child));
    if (children.length === 0) return false;
    const open = children.map(({ name, key }) => ({ name, key, ordinal: ASK_CHILD_ORDINAL, children: [key] }));
    const receive = ({ steps = [] }: CommandResult) => {
      for (const step of steps) run.receiveStep(step);
      // A rejected command must not block the cleanup.
      if (steps.length === 0) for (const child of children) this.#sparedChildren.delete(child);
    };
    run.holdBack(run.post("deliver_cancel", { after: run.history.seen, cancellation: "all", open }).then(receive));
    return true;
  }

  /** Requests always get their response first. Attempts get the grace period, so that their effects are saved. */
  #isWaitingFor(pending: Operation[]): boolean {
    const busy = pending.filter(({ steps }) => steps.some(({ isBusy }) => isBusy));
    if (busy.length === 0) return false;
    const endGrace = () => {
      this.#isGraceOver = true;
      this.run.notify();
    };
    this.#graceTimer ??= setTimeout(endGrace, Math.min(this.rules.graceMs, MAX_TIMER_MS));
    return !this.#isGraceOver || busy.some(({ plan }) => !plan.isFunction);
  }

  async #deliverCancel(candidates: Operation[]): Promise<void> {
    const { run, rules } = this;
    const offered = rules.mode === "once" && !this.hasThrown && !run.isUnwinding ? candidates.slice(0, 1) : candidates;
    const { steps = [] } = await run.post("deliver_cancel", {
      after: run.history.seen,
      cancellation: rules.mode,
      // Under "once", a record that no operation has asked for must not keep the request from the handler.
      spread: rules.mode === "once",
      open: offered.map(describe),
      running: run.running(),
    });
    const hasUnseenOutcome = steps.some((step) => step.seq && !run.history.steps.get(stepId(step))?.seq);
    for (const step of steps) run.receiveStep(step);
    const hasNews = () => candidates.filter((one) => this.applyRecord(one) || one.position < Infinity).length > 0;
    if (hasNews() || hasUnseenOutcome) return;
    await run.refresh();
    if (hasNews()) return;
    // The server has saved no record, for example because the run has reached its limit of steps.
    for (const one of offered) one.failure ??= { error: this.#error(), position: run.history.seen + 0.5 };
  }

  #error(): CancelRequested {
    return new CancelRequested(this.reason, { code: "cancel_asked" });
  }
}

const isChildResult = ({ plan }: Operation) => plan.kind === "child" && !!plan.isShared && !plan.isUnordered;
const isCompensation = ({ isCleanup, plan }: Operation) => isCleanup && (!!plan.isFunction || plan.kind === "child");

/** The operation as `deliver_cancel` lists it. */
function describe(operation: Operation): object {
  const { steps, ordinal, plan } = operation;
  const started =
    plan.kind === "child" && !isChildResult(operation) ? steps.filter(({ state }) => state === "waiting") : [];
  return { name: steps[0].name, key: steps[0].key, ordinal, children: started.map(({ key }) => key) };
}
