// Replays the cancellation records that a worker has saved itself, as SDKs did before `deliver_cancel`.
// Such a record lists the steps that were in progress, and a run that has one keeps its rules.

import { recordOf } from "./cancel-record.js";
import { type History, stepId } from "./history.js";
import type { Operation } from "./operation.js";

export interface LegacyOwner {
  readonly history: History;
  readonly pending: ReadonlySet<Operation>;
  withdraw(operation: Operation): void;
}

export class LegacyCancellation {
  readonly #spared = new Set<Operation>();

  constructor(private readonly run: LegacyOwner) {}

  /** Steps that were in progress when the request was thrown may finish, including their retries. */
  spares(operation: Operation): boolean {
    return this.#spared.has(operation);
  }

  /** Does nothing if the server has saved the operation's record. */
  noteThrown(operation: Operation): void {
    const spared = this.run.history.steps.get(stepId(recordOf(operation)))?.error?.details;
    if (!Array.isArray(spared)) return;
    if (operation.isStarted && operation.plan.kind !== "child") this.run.withdraw(operation);
    for (const other of this.run.pending) {
      const isListed = spared.includes(stepId(other.steps[0]));
      if (other.plan.isFunction && (other.isStarted || isListed)) this.#spared.add(other);
    }
  }
}
