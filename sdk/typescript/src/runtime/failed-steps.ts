// The steps of a failed run, as its `afterFailure` handler reads them.

import { inStep } from "../client/encrypted-parts.js";
import { BadValue, FlowFabricError, hasCode } from "../client/errors.js";
import type { Encrypted } from "../client/keyring.js";
import { History, stepId, valueOf } from "./history.js";
import type { Call, StepPage, WireStep } from "./protocol.js";

export class FailedSteps {
  readonly #steps: Map<string, WireStep> | Error;

  /** If the steps are unavailable, reading them throws that error, because "no result" would skip an undo. */
  constructor(
    steps: WireStep[] | Error,
    readonly last = 0,
  ) {
    this.#steps = Array.isArray(steps) ? new Map(steps.map((step) => [stepId(step), step])) : steps;
  }

  /** `lease` is that of the handler. */
  static async load(call: Call, lease: string): Promise<FailedSteps> {
    const steps: WireStep[] = [];
    try {
      for (;;) {
        const page = await call<StepPage>("steps", { lease, failed_run: true, after: steps.at(-1)?.seq ?? 0 });
        steps.push(...(page.steps ?? []));
        if (!page.more) return new FailedSteps(steps, page.last);
      }
    } catch (error) {
      if (!(error instanceof FlowFabricError) || hasCode(error, "lease_lost")) throw error;
      return new FailedSteps(new BadValue("failure", `cannot read its steps: ${error.message}`, "", error.code));
    }
  }

  result(name: string, key: string, decrypt: (parts: Encrypted[]) => void): unknown {
    const stored = this.#all.get(stepId({ name, key }));
    if (stored?.state !== "completed") return undefined;
    decrypt(inStep(stored, "value"));
    const history = new History();
    history.record(stored);
    return valueOf(history.step(name, key));
  }

  keys(name: string): string[] {
    return [...this.#all.values()].filter((step) => step.name === name).map(({ key = "" }) => key);
  }

  get #all(): Map<string, WireStep> {
    if (this.#steps instanceof Map) return this.#steps;
    throw this.#steps;
  }
}
