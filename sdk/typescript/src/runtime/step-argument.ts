import type { Step } from "../options.js";
import { sha256 } from "./history.js";

/**
 * The argument of a step's function. Its getters are own properties, so that spreading it works. All instances share
 * them, because V8 makes an object literal with getters slow to create and to collect.
 */
export class StepArgument implements Step {
  declare readonly signal: AbortSignal;
  declare readonly idempotencyKey: string;
  readonly #keyPrefix: string | undefined;
  readonly #controller: AbortController;
  #hasReadSignal = false;

  static readonly #signal = {
    enumerable: true,
    get(this: StepArgument) {
      this.#hasReadSignal = true;
      return this.#controller.signal;
    },
  };

  static readonly #idempotencyKey = {
    enumerable: true,
    get(this: StepArgument) {
      return sha256(`${this.#keyPrefix}${this.name}\n${this.key}`).slice(0, 32);
    },
  };

  constructor(
    readonly name: string,
    readonly key: string,
    readonly attempt: number,
    readonly retriesLeft: number,
    keyPrefix: string | undefined,
    controller: AbortController,
  ) {
    this.#keyPrefix = keyPrefix;
    this.#controller = controller;
    Object.defineProperty(this, "signal", StepArgument.#signal);
    Object.defineProperty(this, "idempotencyKey", StepArgument.#idempotencyKey);
  }

  static hasReadSignal(step: StepArgument): boolean {
    return step.#hasReadSignal;
  }
}
