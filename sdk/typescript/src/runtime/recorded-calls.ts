// Keeps a replay from repeating the submissions, events and signals that a handler has sent outside steps.
// The calls are saved with the next step or wait, so a job without steps stores nothing.

import type { OutgoingCall } from "../client/call-recorder.js";
import { BadValue, RunFailed } from "../client/errors.js";
import { type CallRecord, describeCall, SavedCalls } from "./call-records.js";
import { causeOf, isError } from "./cause.js";
import { failRuns } from "./ending.js";
import { RECORDED_CALLS, valueOf } from "./history.js";
import type { Invocation } from "./invocation.js";
import { callAsHook } from "./scope.js";

const MAX_CHARACTERS_PER_STEP = 100_000;

/** Its digests are computed only if it is saved. */
type SentCall = { call: OutgoingCall; after: number; result: unknown };

export class RecordedCalls {
  readonly #saved?: SavedCalls;
  #unsaved: SentCall[] = [];
  #lastKey = 0;
  /** How many calls are waiting for their response. */
  inFlight = 0;

  constructor(private readonly run: Invocation) {
    const steps = [...run.history.steps.values()].filter(({ name }) => name === RECORDED_CALLS);
    const records = steps
      .sort((a, b) => Number(a.key) - Number(b.key))
      .flatMap((step) => {
        this.#lastKey = Math.max(this.#lastKey, Number(step.key) || 0);
        const value = step.state === "completed" ? valueOf(step) : undefined;
        return Array.isArray(value) ? (value as CallRecord[]) : [];
      });
    if (records.length > 0) this.#saved = new SavedCalls(records);
  }

  async send<T>(call: OutgoingCall, send: () => Promise<T>, placeholder: T): Promise<T> {
    const { run } = this;
    if (call.isInTransaction) return run.isDryRun ? this.#skip(placeholder) : send();
    const after = run.delivered;
    if (this.#saved) {
      const record = describeCall(call, after, run.claim.created_at);
      const saved = this.#saved.takeEqual(record) ?? (record.key ? undefined : await this.#takeSimilar(record));
      if (saved) return saved.result as T;
    }
    if (run.isDryRun && call.isLookup) return send();
    if (run.isDryRun) return this.#skip(placeholder);
    const sent = callAsHook(send).then((result) => {
      this.#unsaved.push({ call, after, result });
      return result;
    });
    this.inFlight++;
    run.delaySuspensionUntil(sent.finally(() => this.inFlight--));
    return sent;
  }

  /** Queues the new records, ahead of the caller's next command. Returns whether there were any. */
  save(): boolean {
    if (this.#unsaved.length === 0) return false;
    const { run } = this;
    const fail = (error: Error) =>
      failRuns(run, new BadValue(RECORDED_CALLS, `cannot save them: ${error.message}`, "move the calls into a step"));
    for (const { after, records } of this.#takeUnsaved()) {
      const step = { name: RECORDED_CALLS, key: String(++this.#lastKey) };
      const json = `[${records.join()}]`;
      run.delaySuspensionUntil(run.request("save_step", step, { started_after: after }, json).catch(fail));
    }
    return true;
  }

  /** Lets the next attempt repeat the submission whose run has failed with this error, and the lookups that found nothing. */
  discardCausesOf(error: unknown): void {
    const chain = new Set<Error>();
    for (let one = error; isError(one) && !chain.has(one); one = causeOf(one)) chain.add(one);
    const failed = [...chain].filter((one) => one instanceof RunFailed).map(({ runId }): unknown => runId);
    this.#unsaved = this.#unsaved.filter(({ call, result }) =>
      call.isLookup && !result ? false : !failed.includes((result as { id?: string } | undefined)?.id),
    );
  }

  /** Returns the records as JSON, in lists that each fit in a step and have the same `after`. */
  #takeUnsaved() {
    const lists: { after: number; records: string[]; size: number }[] = [];
    for (const { call, after, result } of this.#unsaved.splice(0).sort((a, b) => a.after - b.after)) {
      let list = lists.at(-1);
      if (list?.after !== after || list.size > MAX_CHARACTERS_PER_STEP)
        lists.push((list = { after, records: [], size: 0 }));
      const json = JSON.stringify({ ...describeCall(call, after, this.run.claim.created_at), result });
      list.records.push(json);
      list.size += json.length;
    }
    return lists;
  }

  /** Each `await` lets the other calls of a bulk submission take their closer matches first. */
  async #takeSimilar(call: CallRecord): Promise<CallRecord | undefined> {
    for (const rule of ["takeEqualWithoutTimes", "takeReshaped"] as const) {
      await Promise.resolve();
      const record = this.#saved![rule](call);
      if (record) return record;
    }
    await Promise.resolve();
    const record = this.#saved!.takeAmbiguous(call);
    if (!record || this.run.claim.lenient) return record;
    const problem = `the call "${call.target}" has another input than before the replay, so it may or may not be a new call`;
    throw failRuns(this.run, new BadValue("key", problem, "pass a key, or move the call into a step"));
  }

  /** A call after the last saved step is new work, where a dry run ends. */
  #skip<T>(placeholder: T): T | Promise<T> {
    if (this.run.unusedSteps().length > 0) return placeholder;
    this.run.stop("suspended");
    return new Promise(() => undefined);
  }
}
