// What a cancellation request does in each state of a run, and what happens to the other branches of a handler.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { App, CancelRequested, type Run, type Task, TestApp } from "flowfabric";
import { gate, reaches, stepReaches, stepStatuses, until } from "./helpers.js";

const app = new App("unused.db", { logger: { warn: () => undefined } });
let clock: TestApp;
before(async () => (clock = await TestApp.start(app, { lease: "1d", grace: "1h" })));
after(() => clock.close());

const ask = (run: Run) => run.cancel("no longer needed", { ask: true });
const isCancelled = (run: Run) => assert.rejects(run.result(), { code: "run_cancelled" });

async function orRefund(task: Task, effects: string[], key: string, work: () => Promise<unknown>) {
  try {
    return await work();
  } catch (error) {
    await task.step("refund", () => effects.push(`refund ${key}`), { key, cleanup: true });
    throw error;
  }
}

test("a run that never started is cancelled at once", async () => {
  let calls = 0;
  const run = await app.task("unstarted", () => calls++).submit(undefined, { delay: "1d" });
  await ask(run);
  assert.deepEqual([(await run.describe()).status, calls], ["cancelled", 0]);
});

test("sleeps, signals and approvals throw the request, also after a replay", async () => {
  const waiting = app.task("waiting", async (task) => {
    const waits = await Promise.allSettled([task.sleep("nap", "1d"), task.signal("paid"), task.approval("ok", "OK?")]);
    const late = await task.signal("paid", { key: "again", cleanup: true });
    return [waits.map((wait) => wait.status === "rejected" && wait.reason instanceof CancelRequested), late];
  });
  const run = await waiting.submit();
  await reaches(run, "awaiting_approval");
  await ask(run);
  await reaches(run, "awaiting_signal");
  await run.signal("paid", 7);
  assert.deepEqual(await run.result(), [[true, true, true], 7]);
});

test("a retrying or throttled step throws the request without another attempt", async () => {
  app.limit("hourly", { per: { "1h": 1 } });
  const effects: string[] = [];
  const stuck = app.task("stuck", async (task) => {
    await task.step("first", () => undefined, { limits: ["hourly"] });
    const fail = () => Promise.reject(new Error(String(effects.push("flaky"))));
    await Promise.all([
      orRefund(task, effects, "flaky", () => task.step("flaky", fail, { retries: 5, backoff: ["1h"] })),
      orRefund(task, effects, "limited", () =>
        task.step("limited", () => effects.push("call"), { limits: ["hourly"] }),
      ),
    ]);
  });
  const run = await stuck.submit();
  await stepReaches(run, "flaky", "retrying");
  await stepReaches(run, "limited", "throttled");
  await ask(run);
  await isCancelled(run);
  assert.deepEqual(effects.sort(), ["flaky", "refund flaky", "refund limited"]);
});

test("a running step is saved before a wait beside it throws, and a last step completes the run", async () => {
  const effects: string[] = [];
  const mayCharge = gate();
  const order = app.task("order", (task, hasWait: boolean) => {
    const charge = task.step("charge", () => mayCharge.opened.then(() => effects.push("charge")));
    return hasWait ? orRefund(task, effects, "card", () => Promise.all([charge, task.signal("go")])) : charge;
  });
  const [waiting, finishing] = [await order.submit(true), await order.submit(false)];
  for (const run of [waiting, finishing]) await stepReaches(run, "charge", "running").then(() => ask(run));
  mayCharge.open();
  await isCancelled(waiting);
  await finishing.result();
  assert.deepEqual([effects[0], effects.toSorted()], ["charge", ["charge", "charge", "refund card"]]);
  assert.equal((await stepStatuses(waiting)).charge, "completed");
});

test("a step that outlasts the grace period is interrupted, unless it is cleanup", async (context) => {
  const hasty = new App("unused.db", { logger: { warn: () => undefined } });
  const [effects, started, mayRelease] = [[] as string[], gate(), gate()];
  const order = hasty.task("order", { cancellation: "all" }, (task) =>
    Promise.all([
      task.step("release", () => mayRelease.opened, { cleanup: true }),
      orRefund(task, effects, "card", () => task.step("charge", () => (started.open(), gate().opened))),
    ]),
  );
  const store = await TestApp.start(hasty, { grace: "10ms" });
  context.after(() => store.close());
  const run = await order.submit();
  await started.opened;
  await ask(run);
  await stepReaches(run, "refund", "completed");
  mayRelease.open();
  await isCancelled(run);
  const { charge, release } = await stepStatuses(run);
  assert.deepEqual([charge, release], ["interrupted", "completed"]);
});

test("a request interrupts a step that outlasts the grace period", async (context) => {
  const effects: string[] = [];
  const hasty = new App("unused.db", { logger: { warn: () => undefined } });
  const order = hasty.task("order", (task) =>
    orRefund(task, effects, "card", async () => {
      await task.step("charge", () => gate().opened);
      await task.signal("go");
    }),
  );
  const monitor = hasty.task("monitor", (task) =>
    Promise.all([task.step("poll", () => gate().opened), task.signal("go")]),
  );
  const store = await TestApp.start(hasty, { grace: "10ms" });
  context.after(() => store.close());
  const [run, endless] = [await order.submit(), await monitor.submit()];
  await stepReaches(run, "charge", "running").then(() => ask(run));
  await stepReaches(endless, "poll", "running").then(() => ask(endless));
  await Promise.all([run, endless].map(isCancelled));
  assert.deepEqual(effects, ["refund card"]);
});

test("a started child continues after its result throws the request, until a cleanup step starts", async () => {
  const effects: string[] = [];
  const shipment = app.task("shipment", (task) => orRefund(task, effects, "child", () => task.sleep("transit", "1h")));
  const purchase = app.task("purchase", async (task, declines: boolean) => {
    const child = await task.start("ship", shipment, undefined);
    if (declines) await child.result().catch(() => child.result({ cleanup: true }));
    else await orRefund(task, effects, "parent", () => child.result());
  });
  const [declining, refunding] = [await purchase.submit(true), await purchase.submit(false)];
  await clock.advance(0);
  await Promise.all([declining, refunding].map(ask));
  await clock.advance("1h");
  await Promise.all([declining.result(), isCancelled(refunding)]);
  assert.deepEqual(effects, ["refund child", "refund parent"]);
});

test("a step that times out after the grace period throws the request", async (context) => {
  const hasty = new App("unused.db", { logger: { warn: () => undefined } });
  const [started, asked] = [gate(), gate()];
  const order = hasty.task("order", (task) => {
    const hang = async () => {
      started.open();
      await asked.opened;
      task.progress(1); // the response carries the request
      await gate().opened;
    };
    return task.step("hang", hang, { retries: 0, timeout: "3s" });
  });
  const store = await TestApp.start(hasty, { grace: "10ms" });
  context.after(() => store.close());
  const run = await order.submit();
  await started.opened.then(() => ask(run));
  asked.open();
  await isCancelled(run);
});

test("a started child cleans up before its parent continues as new", async () => {
  const effects: string[] = [];
  const seat = app.task("seat", (task) => orRefund(task, effects, "seat", () => task.signal("go")));
  const rebooking = app.task("rebooking", async (task, isRestarted: boolean) => {
    if (isRestarted) return effects;
    const child = await task.start("seat", seat, undefined);
    return child.result().catch(() => task.continueAsNew(true));
  });
  const run = await rebooking.submit(false);
  await clock.advance(0);
  await ask(run);
  assert.deepEqual(await run.result(), ["refund seat"]);
});

test("a child that swallows its parent's request continues as new only once", async () => {
  let lastRound = 0;
  const poller = app.task("poller", async (task, round: number) => {
    lastRound = round;
    await task.signal("go").catch(() => undefined);
    if (round < 5) await task.continueAsNew(round + 1);
  });
  const run = await app.task("supervisor", (task) => task.run("poll", poller, 0)).submit();
  await clock.advance(0);
  await ask(run);
  await isCancelled(run);
  assert.equal(lastRound, 1);
});

test("a run between attempts is invoked at once, and not retried", async () => {
  let calls = 0;
  const failing = app.task("failing", { retries: 5, backoff: ["1h"] }, () => Promise.reject(new Error(`${++calls}`)));
  const run = await failing.submit();
  await reaches(run, "retrying");
  await ask(run);
  await isCancelled(run);
  assert.equal(calls, 2);
});

test("children and grandchildren clean up before their parent does", async () => {
  const effects: string[] = [];
  let waiting = 0;
  const leaf = app.task("leaf", (task) => orRefund(task, effects, "leaf", () => (waiting++, task.signal("go"))));
  const middle = app.task("middle", (task) =>
    orRefund(task, effects, "middle", () =>
      task.all("leaves", leaf, [undefined, undefined, undefined], { concurrency: 2 }),
    ),
  );
  const root = app.task("root", (task) =>
    orRefund(task, effects, "root", () => Promise.all([task.run("middle", middle, undefined), task.signal("go")])),
  );
  const run = await root.submit();
  await until(() => waiting === 2);
  await ask(run);
  await isCancelled(run);
  assert.deepEqual(effects, ["refund leaf", "refund leaf", "refund middle", "refund root"]);
});

test("a parent waits 30 seconds for a child, which outlives it while it cleans up", async () => {
  let childId = "";
  const stubborn = app.task("stubborn", (task) => ((childId = task.id), task.signal("go", { cleanup: true })));
  const run = await app.task("patient", (task) => task.run("child", stubborn, undefined)).submit();
  await until(() => childId);
  await ask(run);
  await stepReaches(run, "cancel requested", "waiting");
  await clock.advance("30s");
  await isCancelled(run);
  assert.equal((await app.run(childId).describe()).status, "awaiting_signal");
  await clock.advance("5m");
  await app.run(childId).signal("go", "done");
  assert.equal(await app.run(childId).result(), "done");
});

test("other attached children are asked when the parent is cancelled", async () => {
  const effects: string[] = [];
  let childId = "";
  const helper = app.task("helper", (task) => orRefund(task, effects, "helper", () => task.signal("go")));
  const parent = app.task("starter", async (task) => {
    childId = (await task.start("helper", helper, undefined)).id;
    await task.signal("go").finally(() => task.start("late", helper, undefined));
  });
  const run = await parent.submit();
  await until(() => childId);
  await reaches(app.run(childId), "awaiting_signal");
  await ask(run);
  await isCancelled(app.run(childId));
  assert.deepEqual(effects, ["refund helper"]);
});

test("every branch finishes its cleanup, with retries and waits", async () => {
  const effects: string[] = [];
  const trip = app.task("trip", (task) => {
    const slowly = async (error: unknown) => {
      const release = ({ attempt }: { attempt: number }) => assert.equal(attempt, 1);
      await task.step("release", release, { cleanup: true, retries: 1, backoff: ["1m"] });
      await task.sleep("settle", "1m", { cleanup: true });
      throw error;
    };
    return Promise.all([
      orRefund(task, effects, "flight", () => task.signal("flight")),
      orRefund(task, effects, "hotel", () => task.signal("hotel").catch(slowly)),
    ]);
  });
  const run = await trip.submit();
  await reaches(run, "awaiting_signal");
  await ask(run);
  await stepReaches(run, "release", "retrying");
  await clock.advance("3m");
  await isCancelled(run);
  assert.deepEqual(effects, ["refund flight", "refund hotel"]);
});

test("the loser of a race in cleanup doesn't keep the run alive", async () => {
  const cleanup = { cleanup: true };
  const racing = app.task("racing", (task) =>
    task.signal("go").finally(() => Promise.race([task.sleep("soon", 0, cleanup), task.sleep("late", "9d", cleanup)])),
  );
  const run = await racing.submit();
  await reaches(run, "awaiting_signal");
  await ask(run);
  await isCancelled(run);
});

test('with "once", the oldest wait throws, its later steps run, and then the other branches get the request', async () => {
  for (const join of ["all", "allSettled"] as const) {
    const effects: string[] = [];
    const trip = app.task(`once ${join}`, { cancellation: "once" }, async (task) => {
      const book = async (key: string) => {
        try {
          await task.signal(key);
        } finally {
          await task.sleep("settle", "1m", { key });
          await task.step("refund", () => effects.push(key), { key });
        }
      };
      const charge = () => task.sleep("delay", "30s").then(() => task.step("charge", () => effects.push("charge")));
      const branches = [book("flight"), book("hotel"), charge()];
      await (join === "all" ? Promise.all(branches) : Promise.allSettled(branches));
      await task.step("after", () => effects.push("after"));
    });
    const run = await trip.submit();
    await reaches(run, "awaiting_signal");
    await ask(run);
    await stepReaches(run, "settle", "waiting");
    await clock.advance("5m");
    await (join === "all" ? isCancelled(run) : run.result());
    assert.deepEqual(effects, join === "all" ? ["flight", "hotel"] : ["flight", "hotel", "after"]);
  }
  assert.throws(() => app.task("odd", { cancellation: "some" as "all" }, () => 1), { field: "cancellation" });
});
