// A contract describes a task without its handler, so that a worker and its callers can share the types.

import { BadValue } from "./errors.js";
import type { RunDefaults } from "./run-options.js";
import { pack, type Packed } from "./stored-values.js";
import { checkChoice, checkOptions, type Schema, type Stored, validate, type ValueMode } from "./values.js";

/** The type that a schema accepts. */
export type SchemaInput<S> = S extends Schema<infer Input, unknown> ? Input : never;

/** The type that a schema returns. */
export type SchemaOutput<S> = S extends Schema<unknown, infer Output> ? Output : never;

/** The schema of each signal, by name. */
export type SignalSchemas = Readonly<Record<string, Schema>>;

/** The signals of a task that declares none. Every name and value compiles. */
// eslint-disable-next-line @typescript-eslint/no-explicit-any -- every typed run and task is assignable to an untyped one
export type AnySignals = any;

/** `Typed` if the task declares its signals, and `Untyped` if not. */
export type IfDeclared<Signals, Typed, Untyped> = string extends keyof Signals ? Untyped : Typed;

/** The names of a task's signals. */
export type SignalName<Signals> = IfDeclared<Signals, keyof Signals & string, string>;

/** The value that a sender passes for a signal. */
export type SignalInput<Signals, Name> = IfDeclared<Signals, SchemaInput<Signals[Name & keyof Signals]>, unknown>;

/** Options of `contract`. Each schema is a Standard Schema or a `type<T>()`. */
export interface ContractOptions<
  Input = Schema,
  Result = Schema,
  Signals = SignalSchemas,
  Event = Schema,
  Values = ValueMode,
> {
  /** The submitter and the worker both check the input. The handler gets the schema's output. */
  readonly input?: Input;
  /** The worker checks the handler's result, and the caller gets the schema's output. */
  readonly result?: Result;
  /** The sender and the worker both check a signal. Other names are rejected. */
  readonly signals?: Signals;
  /** The values of `task.emit`. A reader gets the schema's output. */
  readonly events?: Event;
  /** With `"rich"`, inputs, results, signals and steps keep their dates, BigInts, maps, sets and bytes. */
  readonly values?: Values;
  /** Derives options from the input, in the process that submits the run. The call's own options win. */
  defaults?(this: void, input: SchemaInput<Input>): RunDefaults;
}

/** The name and the types of a task. It holds no connection and no handler. */
export interface Contract<
  Input = Schema,
  Result = Schema,
  Signals = SignalSchemas,
  Event = Schema,
  Values = ValueMode,
> extends ContractOptions<Input, Result, Signals, Event, Values> {
  readonly name: string;
}

/** What a handle knows about its task. `hash` identifies the definition that submits a run. */
export type TaskSpec = Contract & { readonly hash?: string; readonly limitBy?: Record<string, string> };

export const CONTRACT_OPTIONS = ["input", "result", "signals", "events", "values", "defaults"];

/** Describes a task for `app.task`, `client.remote`, `client.run`, `task.run` and `useRun`. */
export function contract<
  Input extends Schema = Schema<void>,
  Result extends Schema = Schema,
  Signals extends SignalSchemas = AnySignals,
  Event extends Schema = Schema,
  Values extends ValueMode = "json",
>(
  name: string,
  options: ContractOptions<Input, Result, Signals, Event, Values> = {},
): Contract<NoInfer<Input>, NoInfer<Result>, NoInfer<Signals>, NoInfer<Event>, NoInfer<Values>> {
  if (typeof name !== "string" || !name) {
    throw new BadValue("name", "expected the name of a task", 'use a call such as contract("order", { input })');
  }
  checkOptions(options, CONTRACT_OPTIONS);
  checkContract(options);
  return Object.freeze({ ...options, name });
}

/** Stands in for a schema. It gives the compiler a type, and checks nothing. With rich values, use `type<T, "rich">()`. */
export function type<T, Values extends ValueMode = "json">(): Schema<T, Stored<T, NoInfer<Values>>> {
  return { "~standard": { validate: (value) => ({ value: value as never }) } };
}

export function checkContract({ input, result, events, signals = {}, values, defaults }: ContractOptions): void {
  if (values && typeof values === "object") {
    const advice = "contracts don't declare exposed values, so type them with run.value<T>(name)";
    throw new BadValue("values", 'expected "json" or "rich", got an object', advice);
  }
  checkChoice(values, "values", ["json", "rich"]);
  const declared = Object.entries({ input, result, events }).filter(([, schema]) => schema !== undefined);
  const ofSignals = Object.entries(signals).map(([name, schema]) => [`signals.${name}`, schema] as const);
  for (const [field, schema] of [...declared, ...ofSignals]) {
    if (typeof schema?.["~standard"]?.validate === "function") continue;
    throw new BadValue(field, "this is not a schema", "pass a Standard Schema, such as one from Zod, or type<T>()");
  }
  if (defaults !== undefined && typeof defaults !== "function") {
    throw new BadValue("defaults", "expected a function of the input", "use a value such as ({ id }) => ({ key: id })");
  }
}

/**
 * The submitter has checked the input, so a worker that rejects it has another version of the contract. Naming a
 * definition makes the run wait for a worker that accepts the input, instead of failing.
 */
export function specOf(task: Contract): TaskSpec {
  if (typeof task?.name === "string") return { ...task, hash: task.input && "contract" };
  throw new BadValue("task", `${JSON.stringify(task)} is not a task`, "pass a contract");
}

/** Returns undefined if the task declares no signals. */
export function signalSchema({ name: task, signals }: Contract, name: string): Schema | undefined {
  if (!signals || Object.hasOwn(signals, name)) return signals?.[name];
  const advice = `add it to the contract's signals, which are [${Object.keys(signals).join(", ")}]`;
  throw new BadValue("name", `the task "${task}" has no signal named "${name}"`, advice);
}

/** Converts an input, a result or a signal of the task to its stored form. */
export function packFor(spec: TaskSpec | undefined, value: unknown, field: string, maxBytes?: number): Packed {
  return pack(value, field, { values: spec?.values, maxBytes });
}

/** Without a schema the value is returned as it is, and not as a promise. */
export function parseWith<T>(schema: Schema | undefined, value: unknown, field: string): T | Promise<T> {
  return (schema ? validate(schema, value, field) : value) as T | Promise<T>;
}
