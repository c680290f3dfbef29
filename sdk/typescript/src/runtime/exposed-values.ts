import { packFor } from "../client/contract.js";
import { BadValue } from "../client/errors.js";
import { MAX_MESSAGE_BYTES } from "../client/run-messages.js";
import { checkText } from "../client/values.js";
import type { Runs } from "./invocation.js";
import type { CommandResult } from "./protocol.js";
import type { Scope } from "./scope.js";

const MAX_NAMES = 100;

/** Sends the values that a handler exposes, numbered so that the server can drop replayed ones. */
export class ExposedValues {
  /** By name: the last seq that was delivered, and the writes since then. */
  readonly #writes = new Map<string, { after: number; count: number }>();
  #writesInSteps = 0;
  #hasWarned = false;

  constructor(private readonly runs: Runs) {}

  expose(scope: Scope, name: string, value: unknown): void {
    const { claim, definition, delivered, host } = this.runs[0];
    checkText(name, "name", 1, 128);
    const { json = "null", types } = packFor(definition.spec, value, name, MAX_MESSAGE_BYTES);
    host.keys.checkMessageSize(json, name);
    let writes = this.#writes.get(name);
    if (!writes && this.#writes.size >= MAX_NAMES) {
      const problem = `cannot expose "${name}", because the run already has ${MAX_NAMES} values`;
      throw new BadValue("name", problem, "combine several values in one object");
    }
    if (writes?.after !== delivered) this.#writes.set(name, (writes = { after: delivered, count: 0 }));
    if (scope.step ? scope.isOver : delivered < (claim.exposed_after ?? 0)) return;
    const place = scope.step
      ? { position: this.#writesInSteps++ }
      : { position: writes.count++, started_after: delivered };
    for (const run of this.runs.filter(({ outcome }) => !outcome)) {
      void run.post("expose", { name, ...place, value_types: types }, json).then((result) => this.#check(result));
    }
  }

  #check({ error }: CommandResult): void {
    if (!error || this.#hasWarned) return;
    this.#hasWarned = true;
    this.runs[0].host.hooks.warn(`an exposed value of run ${this.runs[0].claim.run} was dropped: ${error.message}`);
  }
}
