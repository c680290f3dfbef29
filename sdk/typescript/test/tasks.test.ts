import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import {
  App,
  BadValue,
  BudgetExceeded,
  CancelRequested,
  currentStep,
  currentTask,
  DuplicateRun,
  type FailedAttempt,
  NonRetryable,
  RetryAfter,
  StepFailed,
  TestApp,
  TimeoutError,
} from "flowfabric";
import { z } from "zod";
import { collect, gate, reaches, until } from "./helpers.js";

const warnings: string[] = [];
const app = new App("unused.db", { logger: { warn: (message) => warnings.push(message) } });
let clock: TestApp;
before(async () => (clock = await TestApp.start(app, { now: new Date("2030-01-01T00:00:30Z"), lease: "1d" })));
after(() => clock.close());

const double = app.task("double", (_task, n: number) => {
  if (n < 0) throw new NonRetryable("negative", { details: { n } });
  return n * 2;
});

test("a saved step is reused after a sleep, and finally doesn't run on a suspension", async () => {
  const calls: string[] = [];
  const nap = app.task("nap", async (task) => {
    try {
      const saved = await task.step("first", () => (calls.push("step"), { at: new Date(0), gone: undefined }));
      await task.sleep("nap", "3d");
      return saved;
    } finally {
      calls.push("finally");
    }
  });
  const run = await nap.submit();
  await reaches(run, "sleeping");
  assert.deepEqual(calls, ["step"]);
  await clock.advance("3d");
  assert.deepEqual(await run.result(), { at: "1970-01-01T00:00:00.000Z" });
  assert.deepEqual(calls, ["step", "finally"]);
  assert.deepEqual(
    (await run.steps()).map(({ kind }) => kind),
    ["step", "sleep"],
  );
});

test("retries follow the backoff and RetryAfter, with one idempotency key", async () => {
  const keys: string[] = [];
  const flaky = app.task("flaky", { retries: 2, backoff: ["1m"] }, (task) =>
    task.step("call", ({ attempt, idempotencyKey }) => {
      keys.push(idempotencyKey);
      assert.equal(currentStep()?.attempt, attempt);
      assert.equal(currentTask(), task);
      if (attempt < 2) throw attempt === 0 ? new Error("down") : new RetryAfter("1h");
      return attempt;
    }),
  );
  const run = await flaky.submit();
  await reaches(run, "retrying");
  for (const [duration, attempts] of [
    ["59s", 1],
    ["1s", 2],
    ["59m", 2],
    ["1m", 3],
  ] as const) {
    await clock.advance(duration);
    assert.equal(keys.length, attempts);
  }
  assert.equal(await run.result(), 2);
  assert.match([...new Set(keys)].join(), /^[0-9a-f]{32}$/);
});

test("idempotency keys differ between runs, step names and step keys", async () => {
  const payments = app.task("payments", async (task) => [
    await task.step("charge", (step) => step.idempotencyKey, { key: "a" }),
    await task.step("charge", (step) => step.idempotencyKey, { key: "b" }),
    await task.step("refund", (step) => step.idempotencyKey, { key: "a" }),
  ]);
  const runs = [await payments.submit(), await payments.submit()];
  const keys = await Promise.all(runs.map((run) => run.result()));
  assert.equal(new Set(keys.flat()).size, 6);
});

test("a failure keeps its type, message and details, reaches the hooks, and can be retried", async () => {
  class Declined extends Error {}
  const failures: FailedAttempt[] = [];
  let isDeclined = true;
  app.onFailure(() => assert.fail("a broken hook"));
  app.onFailure((failure) => failure.task === "pay" && failures.push(failure));
  const pay = app.task("pay", { retries: 3, noRetry: [Declined] }, (task) =>
    task.step("charge", () => (isDeclined ? Promise.reject(new Declined("no funds")) : "paid")),
  );
  const run = await pay.submit();
  await assert.rejects(run.result(), { name: "RunFailed", errorType: "Declined", message: "no funds", runId: run.id });
  await until(() => failures.length === 2);
  assert.deepEqual(
    failures.map(({ step, final, willRetry }) => [step, final, willRetry]),
    [
      ["charge", false, false],
      ["charge", true, false],
    ],
  );
  assert.ok(failures[1]?.error instanceof StepFailed && failures[1].error.cause instanceof Declined);
  await assert.rejects(double.run(-1), { errorType: "NonRetryable", message: "negative", details: { n: -1 } });
  isDeclined = false;
  await run.retry();
  assert.equal(await run.result(), "paid");
});

test("the type of a failure is the class that was thrown, and anything can be thrown", async () => {
  class Fraud extends NonRetryable {}
  const thrown = [new Fraud("stolen"), new Error("outer", { cause: new RangeError("inner") }), "text", { big: 1n }];
  const throwing = app.task("throwing", (_task, index: number) => Promise.reject(thrown[index]));
  await assert.rejects(throwing.run(0), { errorType: "Fraud", message: "stolen" });
  const run = await throwing.submit(1);
  await assert.rejects(run.result(), { errorType: "Error", message: "outer" });
  assert.match((await run.describe()).error?.message ?? "", /\ncaused by: RangeError: inner\n +at /);
  await assert.rejects(throwing.run(2), { message: "text" });
  await assert.rejects(throwing.run(3), { message: "{ big: 1n }" });
});

test("a step's timeout aborts its signal, and its retry waits for the function", async () => {
  const events: string[] = [];
  const slow = app.task("slow", (task) =>
    task.step(
      "call",
      async ({ attempt, signal }) => {
        if (attempt > 0) return void events.push("retry");
        await until(() => signal.reason instanceof TimeoutError);
        await setTimeout(100);
        events.push("aborted");
      },
      { timeout: 10, retries: 1, backoff: [0] },
    ),
  );
  await slow.run();
  assert.deepEqual(events, ["aborted", "retry"]);
});

test("signals, approvals and their timeouts", async () => {
  const review = app.task("review", async (task) => [
    await task.signal("paid", { schema: z.object({ cents: z.number() }) }),
    await task.approval("ship", "Ship it?"),
    await task.approval("gift", "Wrap it?"),
    await task.signals("note"),
    await task.signal("never", { timeout: "1h" }).catch((error) => error instanceof TimeoutError),
  ]);
  const run = await review.submit();
  for (const value of [{ cents: "many" }, { cents: 5 }]) await run.signal("paid", value);
  for (const value of ["a", "b"]) await run.signal("note", value);
  await reaches(run, "awaiting_approval");
  const [approval] = (await run.describe()).approvals ?? [];
  assert.deepEqual([approval?.question, approval?.askedAt], ["Ship it?", await clock.now()]);
  await assert.rejects(run.result({ timeout: 1 }), TimeoutError);
  await run.reject("gift");
  await run.approve("ship", { by: "ann" });
  assert.match(warnings.pop() ?? "", /no open approval named "gift"/);
  await reaches(run, "awaiting_signal");
  await clock.advance("1h");
  assert.deepEqual(await run.result(), [{ cents: 5 }, true, false, ["a", "b"], true]);
});

test("task.race has the same winner in every invocation, and cancels its losers", async () => {
  const idle = app.task("idle", (task) => task.signal("never"));
  const race = app.task("race", async (task) => {
    const winner = await task.race([task.signal("a"), task.signal("b"), task.run("child", idle, undefined)]);
    return [winner, await task.signal("a", { key: "again" })];
  });
  const run = await race.submit();
  await reaches(run, "awaiting_signal");
  await run.signal("b", "first");
  await run.signal("a", "second");
  assert.deepEqual(await run.result(), ["first", "second"]);
  assert.deepEqual(
    (await collect(app.runs({ parent: run.id }))).map(({ status }) => status),
    ["cancelled"],
  );
});

test("a run isn't suspended before the handler awaits its wait", async () => {
  const early = app.task("early", async (task) => {
    const reply = task.signal("reply");
    await setTimeout(100);
    await task.step("ask", () => app.run(task.id).signal("reply", 7));
    return reply;
  });
  assert.equal(await early.run(), 7);
});

test("children", async () => {
  const parent = app.task("parent", async (task) => {
    const child = await task.start("started", double, 1);
    await task.start("detached", double, 1, { detached: true });
    const settled = await task.allSettled("settled", double, [2, -1]);
    const many = await task.all("all", double, Array(60).keys(), { concurrency: 5, key: "k" });
    const reasons = settled.map((one) => (one.status === "fulfilled" ? one.value : one.reason.details));
    return [await child.result(), reasons, many.length, many.at(-1), await task.all("none", double, [])];
  });
  assert.deepEqual(await parent.run(), [2, [4, { n: -1 }], 60, 118, []]);
});

test("after a cancellation request, only cleanup steps run", async () => {
  const seen: unknown[] = [];
  const trip = app.task("trip", async (task) => {
    try {
      const waits = await Promise.allSettled([task.signal("go"), task.sleep("wait", "1d")]);
      seen.push(waits.map((wait) => wait.status === "rejected" && wait.reason instanceof CancelRequested));
      await Promise.all(["hotel", "flight"].map((name) => task.step(name, () => seen.push(name))));
    } finally {
      await task.step("refund", () => seen.push("refund"), { cleanup: true });
    }
  });
  const run = await trip.submit();
  await reaches(run, "awaiting_signal");
  await run.cancel("no longer needed", { ask: true });
  await assert.rejects(run.result(), { code: "run_cancelled", message: "no longer needed" });
  assert.deepEqual(seen, [[true, true], "refund"]);
});

test("cancelling a run aborts its running step", async () => {
  const signals: AbortSignal[] = [];
  const busy = app.task("busy", (task) =>
    task.step("call", ({ signal }) => (signals.push(signal, task.abortSignal), gate().opened)),
  );
  const run = await busy.submit();
  await until(() => signals.length > 0);
  await run.cancel();
  await run.cancel();
  await until(() => signals.every(({ aborted }) => aborted));
});

test("step limits and budgets", async () => {
  app.limit("one", { running: 1, per: { "1m": 100 } });
  let [running, most] = [0, 0];
  const call = async () => {
    most = Math.max(most, ++running);
    await setTimeout(20);
    running--;
  };
  const spend = app.task("spend", { budget: { tokens: 10 } }, async (task) => {
    await Promise.all([0, 1, 2].map((key) => task.step("call", call, { key, limits: ["one"], input: { key } })));
    const totals = [await task.charge("tokens", 5), await task.charge("tokens", 5)];
    return [totals, await task.charge("tokens", 1).catch((error) => error instanceof BudgetExceeded)];
  });
  await clock.advance();
  assert.deepEqual([await spend.run(), most], [[[5, 10], true], 1]);
});

test("unique runs, debounce and listing", async () => {
  const first = await double.submit(1, { key: "a/b c", delay: "1h", tags: { user_id: "7" } });
  assert.equal((await double.submit(2, { key: "a/b c" })).id, first.id);
  await assert.rejects(
    double.submit(2, { key: "a/b c", onConflict: "reject" }),
    (error) => error instanceof DuplicateRun && error.runId === first.id,
  );
  assert.deepEqual([(await double.find("a/b c"))?.id, await app.find("missing")], [first.id, undefined]);
  const listed = await collect(app.runs({ tags: { user_id: "7" }, status: ["scheduled"] }));
  assert.deepEqual(
    listed.map(({ id, tags }) => [id, tags]),
    [[first.id, { user_id: "7" }]],
  );
  const run = await double.submit(1, { key: "doc", debounce: "30s" });
  await double.submit(21, { key: "doc", debounce: "30s", maxWait: "5m" });
  await clock.advance("30s");
  assert.equal(await run.result(), 42);
});

test("replace, uniqueUntil and maxWait", async () => {
  const old = await double.submit(1, { key: "replaced", delay: "1h" });
  assert.equal(await double.run(2, { key: "replaced", onConflict: "replace" }), 4);
  await assert.rejects(old.result(), { code: "run_cancelled" });
  for (const n of [1, 2]) assert.equal(await double.run(n, { key: "released", uniqueUntil: "finished" }), n * 2);
  const options = { key: "bounded", debounce: "30s", maxWait: "40s" } as const;
  const run = await double.submit(1, options);
  await clock.advance("20s");
  await double.submit(3, options);
  await clock.advance("20s");
  assert.equal((await run.describe()).status, "completed");
  assert.equal(await run.result(), 6);
});

test("submissions are batched, keep their order and fail on their own", async () => {
  const later = app.remote<number>("elsewhere");
  const runs = await later.submitMany(Array.from({ length: 1001 }, (_, input) => ({ input })));
  assert.equal(new Set(runs.map(({ id }) => id)).size, 1001);
  const newest = await collect(app.runs({ task: "elsewhere", limit: 201 }));
  assert.deepEqual(
    newest.map(({ id }) => id),
    runs
      .slice(-201)
      .map(({ id }) => id)
      .reverse(),
  );
  const mixed = await Promise.allSettled([later.submit(1, { queue: "\n" }), later.submit(2)]);
  assert.deepEqual(
    mixed.map(({ status }) => status),
    ["rejected", "fulfilled"],
  );
});

test("signal with start and continue as new", async () => {
  const chat = app.task("chat", async (task, seen: string[]) => {
    const message = await task.signal<string>("message");
    return message === "bye" ? seen : task.continueAsNew([...seen, message]);
  });
  const send = (text: string) => chat.signalWithStart("message", text, { key: "ann", input: [] });
  const run = await send("hello");
  for (const text of ["again", "bye"]) assert.equal((await send(text)).id, run.id);
  assert.deepEqual(await run.result(), ["hello", "again"]);
});

test("a signal that only the loser of a race received is carried over", async () => {
  const racer = app.task("racer", async (task, use: string): Promise<unknown> => {
    if (!use) return task.signals("message");
    const message = task.signal("message");
    await Promise.race([message, task.sleep("idle", "1m").then(() => "idle")]);
    await task.signal("next");
    if (use === "await") assert.equal(await message, 1);
    if (use === "all") assert.deepEqual(await Promise.all([message]), [1]);
    if (use === "race") assert.equal(await Promise.race([message]), 1);
    return task.continueAsNew("");
  });
  for (const use of ["none", "await", "all", "race"]) {
    const run = await racer.submit(use);
    await clock.advance("1m");
    for (const value of [1, 2]) await run.signal("message", value);
    await run.signal("next");
    assert.deepEqual(await run.result(), use === "none" ? [1, 2] : [2], use);
  }
});

test("a batch has one outcome for each item", async () => {
  const sizes: number[] = [];
  const flush = app.batch("flush", { retries: 0, size: 3, wait: "1h", input: z.number() }, (_task, items) => {
    sizes.push(items.length);
    return items.map((item) => (item === 2 ? new Error("bad item") : -item));
  });
  await clock.advance();
  const runs = await flush.submitMany([1, 2, 3].map((input) => ({ input })));
  const results = await Promise.all(runs.map((run) => run.result().catch((error: Error) => error.message)));
  assert.deepEqual([results, sizes], [[-1, "bad item", -3], [3]]);
});

test("a line is logged again after continueAsNew", async () => {
  const poll = app.task("log-each-round", async (task, left: number) => {
    task.log("polling");
    await task.sleep("pause", "1s");
    if (left) await task.continueAsNew(left - 1);
  });
  await clock.advance();
  const run = await poll.submit(2);
  await clock.advance("4s");
  await run.result();
  const range = { execution_id: run.id, attempt_index: 0, from: "start", to: "end", count_limit: 99 };
  const { connection } = app as unknown as { connection: { post<T>(path: string, fields: object): Promise<T> } };
  const { frames } = await connection.post<{ frames: { payload: string }[] }>("/v1/ops/read_stream", range);
  assert.equal(frames.map(({ payload }) => payload).join(""), "polling\n".repeat(3));
});

test("a stream has each event once, and a reset after a retry", async () => {
  const write = app.task("write", { retries: 1, backoff: ["1s"] }, async (task) => {
    task.emit("start");
    task.log("started");
    await task.step("answer", ({ attempt }) => {
      for (const word of ["a", "b"]) task.emit(word + attempt);
      if (attempt === 0) throw new Error("cut off");
    });
    task.progress(99.5, "nearly");
  });
  const run = await write.submit();
  const events = collect(run.stream());
  await reaches(run, "retrying");
  await clock.advance("1s");
  const values = (await events).map((event) => (event.reset ? event.discardFrom : event.value));
  assert.deepEqual(values, ["start", "a0", "b0", 2, "a1", "b1"]);
  assert.equal((await collect(run.stream({ after: 5 }))).length, 1);
  assert.deepEqual((await run.describe()).progress, { percent: 99, message: "nearly" });
});

test("many events keep their order", async () => {
  const count = app.task("count", (task) => {
    for (let event = 0; event < 5000; event++) task.emit(event);
  });
  const events = await collect((await count.submit()).stream());
  assert.deepEqual(
    events.map((event) => event.reset ?? event.value),
    [...Array(5000).keys()],
  );
});

test("a value that JSON cannot carry is rejected with its path", async () => {
  const cycle: Record<string, unknown> = {};
  cycle.self = [cycle];
  const rows: [unknown, string][] = [
    [{ items: [1, { price: 1n }] }, "input.items[1].price"],
    [{ n: NaN }, "input.n"],
    [Infinity, "input"],
    [cycle, "input.self[0]"],
    [[undefined], "input[0]"],
    [{ map: new Map() }, "input.map"],
    [{ at: new Date(NaN) }, "input.at"],
    [{ run: () => 1 }, "input.run"],
    [{ toJSON: () => ({ set: new Set() }) }, "input.set"],
  ];
  for (const [value, field] of rows) {
    await assert.rejects(app.remote("any").submit(value), { name: "BadValue", code: "bad_value", field });
  }
  let calls = 0;
  const big = app.task("big", { retries: 3 }, async (task) => {
    const row = await task.step("read", () => ({ id: BigInt(++calls) }));
    return row.id;
  });
  await assert.rejects(big.run(), { errorType: "BadValue", message: /^read\.id: a bigint/ });
  assert.equal(calls, 1);
});

test("a large value crosses the socket intact", async () => {
  const echo = app.task("echo", (task, text: string) => task.step("copy", () => text));
  for (const text of ["", "\r\n\r\n", "é😀".repeat(300_000)]) assert.equal(await echo.run(text), text);
  await assert.rejects(echo.submit("x".repeat(17 << 20)), { code: "payload_too_large" });
  assert.equal(await echo.run("next"), "next");
});

test("a schema checks the input when it is submitted and when it is run", async () => {
  const input = z.object({ at: z.string().transform((text) => new Date(text)), count: z.number().min(1) });
  const typed = app.task("typed", { input, retries: 3 }, (_task, { at }) => at.getTime());
  assert.equal(await typed.run({ at: "1970-01-01T00:00:01Z", count: 1 }), 1000);
  await assert.rejects(typed.submit({ at: "", count: 0 }), { field: "input.count" });
  await assert.rejects(app.remote("typed").run({ at: 1 }), { name: "RunFailed", message: /input\.at/ });
});

test("an invalid step is rejected before its function is called", async () => {
  const called: number[] = [];
  const misuse = app.task("misuse", async (task) => {
    const steps = [
      task.step("x".repeat(128), () => called.push(128)),
      task.step("x".repeat(129), () => called.push(129)),
      task.step("key", () => called.push(256), { key: "é".repeat(128) }),
      task.step("key", () => called.push(257), { key: "é".repeat(128) + "x" }),
      task.step("key", () => called.push(0), { key: "é".repeat(128) }),
      task.step("typo", () => called.push(0), { retry: 1 } as object),
      task.step("outer", () => task.step("inner", () => called.push(0))),
    ];
    const outcomes = await Promise.allSettled(steps);
    return outcomes.map((one) => (one.status === "rejected" ? (one.reason as BadValue).field : "ok"));
  });
  assert.deepEqual(await misuse.run(), ["ok", "name", "ok", "key", "key", "retry", "outer"]);
  assert.deepEqual(called, [128, 256]);
  assert.throws(() => app.task("bad", { timeout: "1 day" as "1d" }, () => 1), { field: "timeout" });
  for (const store of ["", "mysql://user:secret@host/db", "https://user:secret@host", "/missing/folder/shop.db"]) {
    const open = async () => await new App(store).find("any");
    await assert.rejects(
      open,
      (error: BadValue) => /^(store|url)$/.test(error.field) && !error.message.includes("secret"),
    );
  }
  assert.throws(() => new RetryAfter(NaN), BadValue);
});

test("middleware sees every activity and cannot change it after next()", async () => {
  const seen: string[] = [];
  app.use(async (activity, next) => {
    await next();
    assert.notEqual(activity.task, "observed");
  });
  app.use(async (activity, next) => {
    if (activity.task !== "observed") return;
    if (activity.kind === "submit") activity.tags.origin = "test";
    await next().catch(() => undefined);
    seen.push(`${activity.kind} ${activity.outcome}`);
  });
  const observed = app.task("observed", { retries: 1, backoff: ["1s"] }, (task) =>
    task.step("call", ({ attempt }) => (attempt ? task.tags : assert.fail())),
  );
  const run = await observed.submit();
  await reaches(run, "retrying");
  await clock.advance("1s");
  assert.deepEqual(await run.result(), { origin: "test" });
  // The worker can start the run before the submitter has its response.
  const isSubmit = (entry: string) => entry.startsWith("submit");
  assert.deepEqual(seen.filter(isSubmit), ["submit completed"]);
  assert.deepEqual(
    seen.filter((entry) => !isSubmit(entry)),
    ["step failed", "invocation suspended", "step completed", "invocation completed"],
  );
  assert.ok(warnings.some((warning) => warning.includes("middleware threw")));
});

test("a schedule follows the clock and its time zone", async () => {
  const times: string[] = [];
  const schedule = { cron: "0 9 * * *", zone: "Europe/Berlin" };
  app.task("daily", { schedule }, (task) => void times.push(task.scheduledFor?.toISOString().slice(11, 16) ?? ""));
  await clock.advance("2d");
  assert.deepEqual(times, ["08:00", "08:00"]);
});
