// The request that changes a run's input or start time.

import type { Connection } from "./connection.js";
import { packFor, type TaskSpec } from "./contract.js";
import { limitPointers } from "./limit-keys.js";
import { startPolicy } from "./start-window.js";
import { restore } from "./stored-values.js";
import { checkOptions, type Duration, durationText, validate, withField } from "./values.js";

/** Options of `run.edit`. Set at least one, and only one of `startAt` and `delay`. */
export interface EditOptions {
  /** Replaces the whole input. It is validated if the run comes from a task that has an input schema. */
  input?: unknown;
  /** The new start time. A past time means now. */
  startAt?: Date;
  /** The new start time as a duration from now. Zero or less means now. */
  delay?: Duration;
}

export async function editBody({ keys }: Connection, spec: TaskSpec | undefined, options: EditOptions) {
  checkOptions(options, ["input", "startAt", "delay"]);
  const startMs = startPolicy({ startAt: options.startAt })?.delay_until;
  const start = { start_at: startMs ? new Date(startMs) : null, delay: durationText(options.delay, "delay", true) };
  if (options.input === undefined) return JSON.stringify(start);
  const packed = packFor(spec, options.input, "input");
  if (spec?.input) await validate(spec.input, restore(packed, "input"), "input");
  const { json, types } = keys.encrypts ? await keys.encrypt(packed, limitPointers(spec ?? {})) : packed;
  return withField(JSON.stringify({ ...start, definition: spec?.hash, input_types: types }), "input", json);
}
