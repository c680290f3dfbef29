// The step with which a handler takes the oldest of several signals and requests.

import { type IfDeclared, type SchemaOutput, signalSchema } from "../client/contract.js";
import { BadValue } from "../client/errors.js";
import { checkText, type Duration, optionalMs, type Schema, validate } from "../client/values.js";
import { rejectWait } from "./ending.js";
import { type SavedStep, valueOf } from "./history.js";
import type { Invocation } from "./invocation.js";
import type { Plan } from "./operation.js";
import { readRequest, type TaskRequest } from "./requests.js";

/** A list of names, or the schema of each name. Use `null` for a name without a schema. */
export type MessageNames<Name extends string = string> = readonly Name[] | { readonly [N in Name]?: Schema | null };

/** The type of each listed message, by name. A name without a schema has the type that `Declared` gives it. */
export type MessageValues<Names, Declared = Record<string, Schema>> = {
  [Name in Names extends readonly string[] ? Names[number] : keyof Names]: Names extends Record<Name, Schema>
    ? SchemaOutput<Names[Name]>
    : IfDeclared<Declared, SchemaOutput<Declared[Name & keyof Declared]>, unknown>;
};

/** A signal or a request from `task.receive`. Checking `name` narrows the type. */
export type TaskMessage<Signals = Record<string, unknown>, Requests = Record<string, unknown>> =
  | { [Name in keyof Signals]: { readonly name: Name; readonly value: Signals[Name] } }[keyof Signals]
  | { [Name in keyof Requests]: { readonly name: Name } & TaskRequest<Requests[Name]> }[keyof Requests];

type Options = { signals?: MessageNames; requests?: MessageNames; timeout?: Duration };

export function planReceive(
  run: Invocation,
  options: Options,
  openReply: (plan: Plan<void>) => Promise<void>,
): Plan<TaskMessage> {
  const signals = schemasByName(options.signals ?? [], "signals");
  const requests = schemasByName(options.requests ?? [], "requests");
  for (const [name, schema] of signals) signals.set(name, schema ?? signalSchema(run.definition.spec, name));
  const inbox = { signals: [...signals.keys()], requests: [...requests.keys()] };
  return {
    kind: "signal",
    inbox,
    returnsUnread: true,
    mayWaitForever: options.timeout === undefined,
    perform: async (step) => {
      const fields = { ...inbox, duration_ms: optionalMs(options.timeout, "timeout", true) };
      return run.request("wait", step, fields);
    },
    read: (step) => {
      const name = step.request ?? step.signal ?? step.name; // a wait of `task.signal` is named after its signal
      if (step.request === undefined) return readSignal(run, step, name, signals.get(name));
      const request = readRequest(run, step, name, requests.get(name), openReply);
      return "then" in request ? request.then((valid) => ({ name, ...valid })) : { name, ...request };
    },
  };
}

function readSignal(run: Invocation, step: SavedStep, name: string, schema: Schema | undefined) {
  if (!schema) return { name, value: valueOf(step) };
  return validate(schema, valueOf(step), name).then(
    (value) => ({ name, value }),
    (error) => rejectWait(run, error, step),
  );
}

function schemasByName(names: MessageNames, field: string): Map<string, Schema | undefined> {
  const advice = 'pass a value such as ["add"] or { add: schema }';
  if (typeof names !== "object") throw new BadValue(field, `expected a list or an object, got ${typeof names}`, advice);
  const entries = Array.isArray(names)
    ? (names as string[]).map((name) => [name, null] as const)
    : Object.entries(names as Record<string, Schema | null>);
  for (const [name, schema] of entries) {
    checkText(name, field, 1, 128);
    if (schema && !schema["~standard"]) throw new BadValue(field, `the value of "${name}" is not a schema`, advice);
  }
  return new Map(entries.map(([name, schema]) => [name, schema ?? undefined]));
}
