// Type tests. This file is only compiled: each @ts-expect-error fails the build if its line is accepted.

import { App, contract, type Json, type Run, type Task, type TaskHandle, type } from "flowfabric";
import { durable } from "flowfabric/ai";
import { z } from "zod";

type Equal<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false;
declare function expectType<Expected>(): <Actual>(
  value: Actual,
  ...mismatch: Equal<Actual, Expected> extends true ? [] : [never]
) => void;

type Tree = { at: Date; children: Tree[] };
declare const tree: Json<Tree>;
expectType<string | undefined>()(tree.children[0]?.children[0]?.at);

const app = new App("types.db");
const order = app.task("order", { retries: 1 }, (_task, input: { cents: number }) => ({ ...input, at: new Date() }));
const ping = app.task("ping", () => Promise.resolve("pong"));
const dated = app.task("dated", (_task, input: { at: Date }) => input.at);
const parsed = app.task("parsed", { input: z.string().transform(Number) }, (_task, input) => {
  expectType<number>()(input);
  return input > 0;
});
const flush = app.batch("flush", { size: 10 }, (_task, items: string[]) => items.map((item) => item || new Error()));

expectType<{ cents: number; at: string }>()(await order.run({ cents: 1 }));
expectType<Run<string>>()(await ping.submit());
expectType<boolean>()(await parsed.run("1"));
expectType<string>()(await flush.run("event"));

// @ts-expect-error The input is missing.
await order.submit();
// @ts-expect-error The input has the wrong type.
await order.submit({ cents: "1" });
// @ts-expect-error The submitter passes the schema's input, not its output.
await parsed.submit(1);
// @ts-expect-error The handler would receive a string.
await dated.submit({ at: new Date() });
// @ts-expect-error A batch task is submitted one item at a time.
await flush.submit(["event"]);
// @ts-expect-error This is not a duration.
await ping.submit(undefined, { delay: "1 day" });
// @ts-expect-error The option is misspelled.
app.task("typo", { retry: 1 }, () => 1);
// @ts-expect-error The handler contradicts the schema.
app.task("mismatch", { input: z.string() }, (_task, input: number) => input);
// @ts-expect-error Signal with start needs a key.
await ping.signalWithStart("message", 1, { input: undefined });
// @ts-expect-error This is not a status.
app.runs({ status: "done" });
// @ts-expect-error A batch has no steps.
app.batch("steps", { size: 1 }, (task) => void task.step);

app.task("inside", async (task) => {
  expectType<string>()(await task.step("date", () => Promise.resolve(new Date())));
  expectType<string[]>()(await task.step("promises", () => [Promise.resolve(new Date())]));
  expectType<string[]>()(await task.step("iterator", () => new Set([new Date()]).values()));
  expectType<string[]>()(await task.all("all", ping, [undefined]));
  expectType<{ n: number }>()(await task.signal("checked", { schema: z.object({ n: z.number() }) }));
  expectType<number | void>()(await task.race([task.signal<number>("n"), task.sleep("limit", "1h30m")]));
  // @ts-expect-error A Map doesn't survive JSON.
  expectType<number>()((await task.step("map", () => new Map())).size);
  // @ts-expect-error Neither does a bigint.
  expectType<bigint>()(await task.step("big", () => 1n));
  // @ts-expect-error A step takes a function, not a promise.
  await task.step("called", Promise.resolve(1));
  // @ts-expect-error The child's input has the wrong type.
  await task.run("child", order, { cents: "1" });
  // @ts-expect-error A child has no debounce.
  await task.run("child", order, { cents: 1 }, { debounce: "1s" });
});

for await (const event of (await ping.submit()).stream<string>()) {
  // @ts-expect-error A reset has no value.
  void event.value;
  if (!event.reset) expectType<string>()(event.value);
}

const Order = contract("order", {
  input: z.object({ id: z.string(), cents: z.string().transform(Number) }),
  result: z.object({ at: z.date() }),
  signals: { paid: z.object({ cents: z.number() }), shipped: z.void(), seen: type<{ at: Date }>() },
  events: z.string(),
  defaults: ({ id, cents }) => ({ key: id, tags: { cents } }),
});
const Bare = contract("bare");
declare function takesAnyTask(task: Task): void;

export const implemented = app.task(Order, { retries: 1 }, async (task, input) => {
  expectType<{ id: string; cents: number }>()(input);
  expectType<{ cents: number }>()(await task.signal("paid", { timeout: "1h" }));
  expectType<{ at: string }[]>()(await task.signals("seen"));
  expectType<{ at: Date }>()(await task.run("child", Order, { id: "a", cents: "1" }));
  expectType<{ at: Date }[]>()(await task.all("children", Order, [{ id: "a", cents: "1" }]));
  expectType<unknown>()(await task.run("bare", Bare, undefined));
  takesAnyTask(task);
  // @ts-expect-error The contract has no such signal.
  await task.signal("payed");
  // @ts-expect-error The event has the wrong type.
  task.emit(1);
  // @ts-expect-error The child's input is incomplete.
  await task.run("child", Order, { id: "a" });
  return { at: new Date() };
});
app.task(Bare, (task) => task.signal<number>("anything"));
// @ts-expect-error The result contradicts the contract.
app.task(Order, () => ({ at: 1 }));
// @ts-expect-error This is not an option of a run.
contract("typo", { input: z.string(), defaults: (id) => ({ id }) });

const remote = app.remote(Order);
expectType<typeof remote.submit>()(implemented.submit);
const submitted = await remote.submit({ id: "a", cents: "1" }, { delay: new Date() });
expectType<typeof submitted>()(app.run(Order, "id", { token: "token" }));
expectType<{ at: Date }>()(await submitted.result());
export const untyped: [Run, TaskHandle<{ id: string; cents: string }>] = [submitted, remote];
await submitted.signal("paid", { cents: 1 }, { key: "once" });
await submitted.signal("shipped");
await (await app.remote(Bare).submit()).signal("anything", 1);
// @ts-expect-error The contract has no such signal.
await submitted.signal("payed", { cents: 1 });
// @ts-expect-error The signal has the wrong type.
await submitted.signal("paid", { cents: "1" });
// @ts-expect-error The signal's value is missing.
await submitted.signal("paid");
// @ts-expect-error The signal has the wrong type.
await remote.signalWithStart("paid", 1, { key: "a", input: { id: "a", cents: "1" } });
for await (const event of submitted.stream()) if (!event.reset) expectType<string>()(event.value);

app.task("inbox", async (task) => {
  const message = await task.receive("inbox", { signals: { add: z.number(), clear: null }, requests: ["total"] });
  expectType<"add" | "clear" | "total">()(message.name);
  if (message.name === "add") expectType<number>()(message.value);
  if (message.name === "clear") expectType<unknown>()(message.value);
  if (message.name === "total") await message.reply(1);
  // @ts-expect-error A signal has no reply.
  if (message.name === "add") void message.reply;
});
app.task(contract("declared inbox", { signals: { add: z.number(), note: z.string() } }), async (task) => {
  expectType<number>()((await task.receive("inbox", { signals: ["add"] })).value);
  // @ts-expect-error The contract has no such signal.
  await task.receive("other", { signals: ["remove"] });
});

const derived = app.task(
  "derived",
  { input: z.string(), result: z.date(), defaults: (key) => ({ key }) },
  () => new Date(),
);
expectType<Date>()(await derived.run("a"));
// @ts-expect-error The result contradicts the schema.
app.task("wrong result", { result: z.string() }, () => 1);

const rich = app.task("rich", { values: "rich" }, async (task, input: { at: Date }) => {
  expectType<Map<string, bigint>>()(await task.step("map", () => new Map([["a", 1n]])));
  expectType<number>()(await task.step("parsed", () => "1", { schema: z.coerce.number() }));
  durable(task, { model: { doGenerate: undefined } });
  return new Set([input.at]);
});
expectType<Set<Date>>()(await rich.run({ at: new Date() }));
rich.afterFailure(async (task, { runId }) => expectType<Date>()(await task.step(runId, () => new Date())));
const Bill = contract("bill", { values: "rich", input: type<bigint, "rich">() });
app.task(Bill, async (task, cents) => expectType<bigint>()(await task.step("echo", () => cents)));
await app.remote(Bill).submit(1n);

const agentOptions = { model: { doGenerate: undefined } };
const onFinish = () => undefined;
new App("types.db", { strict: 1 }) satisfies App;
// @ts-expect-error: the spread overwrites the callback
app.task("overwritten", (task) => void { onFinish, ...durable(task, agentOptions) });
