// The handler that the server starts, as a run of its own, when a run of a task has not completed.

import type { Connection } from "./client/connection.js";
import type { AnySignals } from "./client/contract.js";
import { BadValue, DecryptionFailed } from "./client/errors.js";
import { TaskHandle } from "./client/handle.js";
import type { Encrypted, Keyring } from "./client/keyring.js";
import { unpack } from "./client/stored-values.js";
import { checkOptions, checkText, type Schema, validate } from "./client/values.js";
import { define, type Definition, withAfterFailure } from "./definition.js";
import type { FailedRun, FailedRunWithSteps } from "./options.js";
import type { Invocation } from "./runtime/invocation.js";
import { scopes } from "./runtime/scope.js";
import type { Task } from "./task.js";

interface WireFailure extends Pick<FailedRun, "status" | "input" | "message" | "interrupted"> {
  run_id: string;
  key: string | null;
  error_type: string | null;
  input_types?: unknown;
  never_started?: boolean;
  tags?: Record<string, string>;
}

/** A task that this app defines. `app.task` and `app.batch` return it. */
export class DefinedTask<
  in Input = unknown,
  out Result = unknown,
  Signals = AnySignals,
  out Event = unknown,
  Values = "json",
> extends TaskHandle<Input, Result, Signals, Event> {
  readonly #definition: Definition;
  readonly #keys: Keyring;
  readonly #install: (definition: Definition) => void;

  /** @internal */
  constructor(definition: Definition, connection: Connection, install: (definition: Definition) => void) {
    super(definition.spec, connection);
    this.#definition = definition;
    this.#keys = connection.keys;
    this.#install = install;
  }

  /**
   * Calls `handler` after each run of this task that fails, times out or is cancelled, even if no worker was alive then.
   * The handler is a run of the task `NAME.after_failure`, with steps and this task's queue, retries and backoff.
   *
   * It waits for the run's running steps, for at most the worker's `grace`. With `immediate`, only its undos wait.
   *
   * A step can have an effect even though its result was not saved, for example if its call timed out. Each undo must
   * therefore look up the effect, and do nothing if it doesn't exist. For example, pass `task.id` to the provider as a
   * reference in the step, and search for `failure.runId` in the undo.
   */
  afterFailure(
    handler: (task: Task<AnySignals, unknown, Values>, failure: Required<FailedRunWithSteps>) => unknown,
    start: { immediate?: boolean } = {},
  ): void {
    checkOptions(start, ["immediate"]);
    const { immediate = false } = start;
    if (typeof immediate !== "boolean") {
      throw new BadValue("immediate", `${JSON.stringify(immediate)} is not a boolean`, "use true or false");
    }
    if (typeof handler !== "function") {
      throw new BadValue("handler", "expected a function", "use a value such as async (task, failure) => {}");
    }
    const { name, queue, options, schema } = this.#definition;
    const { retries, backoff, noRetry, retention, values, version, captureLogs } = options;
    const { retryOn, failureRetention, inheritTags } = options;
    const call = async (task: unknown, input: unknown) => {
      const failure = readFailure(input as WireFailure);
      if (schema) Object.assign(failure, { input: await withSchemaDefaults(schema, failure.input) });
      return handler(task as never, failure);
    };
    const inherited = { queue, retries, backoff, noRetry, retention, values, version, captureLogs };
    Object.assign(inherited, { retryOn, failureRetention, inheritTags });
    this.#install({
      ...define(`${name}.after_failure`, inherited, call, false, this.#keys),
      isFailureHandler: true,
    });
    const definition = withAfterFailure(this.#definition, immediate);
    Object.assign(this.spec, { hash: definition.hash });
    this.#install(definition);
  }
}

function readFailure({
  run_id,
  key,
  status,
  input,
  input_types,
  error_type,
  message,
  interrupted,
  never_started = false,
  tags = {},
}: WireFailure): Required<FailedRunWithSteps> {
  const run = { runId: run_id, key: key ?? undefined, status, input: unpack(input, input_types, "input") };
  const failure = { ...run, errorType: error_type ?? undefined, message, interrupted };
  // These are not enumerable, so the failure can be stored, passed to a child or compared as a plain `FailedRun`.
  const { stepResult, stepKeys } = stepReaders(scopes.getStore()!.run);
  const readers = { stepResult: { value: stepResult }, stepKeys: { value: stepKeys } };
  const facts = { neverStarted: { value: never_started }, tags: { value: tags } };
  return Object.defineProperties(failure, { ...readers, ...facts }) as Required<FailedRunWithSteps>;
}

/** Adds the fields that the task received from its schema's defaults. Stored fields and invalid inputs stay as they are. */
async function withSchemaDefaults(schema: Schema, input: unknown): Promise<unknown> {
  return validate(schema, input, "input").then(
    (parsed) => addMissing(input, parsed),
    () => input,
  );
}

function addMissing(stored: unknown, parsed: unknown): unknown {
  if (stored === undefined) return parsed;
  if (Array.isArray(stored) && Array.isArray(parsed) && stored.length === parsed.length) {
    return stored.map((item, index) => addMissing(item, parsed[index]));
  }
  if (!isPlainObject(stored) || !isPlainObject(parsed)) return stored;
  const fields = Object.entries(parsed).map(([name, value]) => [name, addMissing(stored[name], value)] as const);
  return { ...stored, ...Object.fromEntries(fields) };
}

const isPlainObject = (value: unknown): value is Record<string, unknown> =>
  Object.prototype.toString.call(value) === "[object Object]";

function stepReaders(handler: Invocation) {
  const decrypt = (parts: Encrypted[]) => {
    try {
      if (parts.length > 0) handler.host.keys.decryptNow(parts);
    } catch (error) {
      if (error instanceof DecryptionFailed && error.missingKey) handler.host.endUndecryptable(handler, error);
      throw error;
    }
  };
  const stepResult = (name: string, options: { key?: string | number } = {}) => {
    checkText(name, "name", 1, 128);
    if (typeof options !== "object")
      throw new BadValue("options", `"${String(options)}" is not an object`, "pass { key }");
    checkOptions(options, ["key"]);
    return handler.failedSteps!.result(name, String(options.key ?? ""), decrypt);
  };
  return { stepResult, stepKeys: (name: string) => handler.failedSteps!.keys(name) };
}
