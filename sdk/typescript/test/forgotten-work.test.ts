// Steps, branches and waits that a handler doesn't await, or that have lost a race.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import type { Task } from "flowfabric";
import { stepStatuses, startApp, startNode, temporaryFolder } from "./helpers.js";

test("forgotten steps, children and branches finish before the run does", async (context) => {
  const { app, clock, warnings } = await startApp(context);
  const done: string[] = [];
  const child = app.task("child", (task) => task.sleep("work", "1m").then(() => void done.push("child")));
  const announce = app.task("announce", async (task, restarts: boolean) => {
    if (restarts) {
      void task.step("last", () => setTimeout(20).then(() => void done.push("before restart")));
      return task.continueAsNew(false);
    }
    void task.run("child", child, undefined);
    await task.step("load", () => 1);
    for (const key of ["ann", "bob"]) {
      void (async () => {
        await task.step("render", () => setTimeout(20), { key });
        await task.sleep("pause", "1h", { key });
        await task.step("send", () => void done.push(key), { key });
      })();
    }
  });
  const run = await announce.submit(true);
  await clock.advance("1d");
  await run.result();
  assert.deepEqual([done.sort(), warnings], [["ann", "before restart", "bob", "child"], []]);
});

test("the losers of a race and listeners don't keep the run open, and start nothing more", async (context) => {
  const { app, clock } = await startApp(context);
  let isEscalated = false;
  const work = app.task("work", async (task) => {
    const escalate = () => task.step("escalate", () => void (isEscalated = true));
    await Promise.race([task.sleep("due", "1h").then(escalate), task.step("quick", () => 1)]);
    void task.signal("note").then(escalate);
    void task.sleep("pause", "2h").then(() => task.step("send", () => 1));
  });
  const run = await work.submit();
  await clock.advance("3h");
  await run.result();
  assert.deepEqual([isEscalated, (await stepStatuses(run)).send], [false, "completed"]);
});

test("an earlier branch is finished until its next wait, unless a wait has ended the handler's race", async (context) => {
  const { app, clock } = await startApp(context);
  const work = app.task("work", async (task, hasDeadline: boolean) => {
    const poll = async () => {
      for (let key = 0; ; key++) {
        await task.step("fetch", () => setTimeout(200), { key });
        await task.step("store", () => 1, { key });
        await task.sleep("interval", "1m", { key });
      }
    };
    if (hasDeadline) return Promise.race([poll(), task.sleep("deadline", 0)]);
    void poll();
    await task.step("thank", () => 1);
  });
  const runs = [await work.submit(false), await work.submit(true)];
  await clock.advance("1h");
  for (const run of runs) await run.result();
  const statuses = await Promise.all(runs.map(stepStatuses));
  assert.deepEqual(
    statuses.map(({ store }) => store),
    ["completed", undefined],
  );
});

const fail = () => Promise.reject(new Error("down"));
const MISTAKES: [name: string, handler: (task: Task) => unknown, message: RegExp][] = [
  ["a step that fails after the return", (task) => void task.step("send", fail), /down/],
  ["a step that fails before the return", (task) => (void task.step("send", fail), task.sleep("pause", "1m")), /down/],
  ["a repeated name", (task) => [1, 2].forEach(() => void task.step("send", () => 1)), /used twice/],
  ["an approval", (task) => void task.approval("pay", "Pay?"), /without awaiting this approval/],
];
for (const [name, handler, message] of MISTAKES) {
  test(`an unobserved mistake fails the run: ${name}`, async (context) => {
    const { app, clock } = await startApp(context);
    const run = await app.task("work", handler).submit();
    await clock.advance("1h");
    await assert.rejects(run.result(), message);
  });
}

test("a failure that is observed late, and a withdrawn approval, don't fail the run", async (context) => {
  const { app } = await startApp(context);
  const work = app.task("work", async (task) => {
    const controller = new AbortController();
    void task.approval("pay", "Pay?", { signal: controller.signal });
    controller.abort();
    const failing = task.step("send", fail);
    await task.step("slow", () => setTimeout(100));
    return failing.catch(() => "handled");
  });
  assert.equal(await work.run(), "handled");
});

// The test runner reports every unhandled rejection of its own process.
test("a branch's error fails the run, unless the handler observes it", async (context) => {
  const program = startNode(
    context,
    `${temporaryFolder(context)}/runs.db`,
    `const work = app.task("work", async (task, observes) => {
      const branch = (async () => void (await task.step("send", () => Promise.reject(new Error("down")))))();
      if (!observes) return "forgotten";
      await task.step("slow", () => new Promise((resolve) => setTimeout(resolve, 200)));
      return branch.catch(() => "handled");
    });
    console.warn = console.error = () => {};
    await app.worker();
    for (const observes of [false, true]) console.log(await work.run(observes).catch(({ message }) => message));
    await app.close();`,
  );
  await program.exited;
  assert.deepEqual(program.lines, ["down", "handled"]);
});

for (const form of ["direct", "derived"]) {
  for (const moment of form === "direct" ? ["during the reminder", "on the next day"] : ["on the next day"]) {
    test(`a new wait gets the signal instead of yesterday's ${form} loser: ${moment}`, async (context) => {
      const { app, clock } = await startApp(context);
      const invoice = app.task("invoice", async (task) => {
        for (const key of [1, 2]) {
          const paid = task.signal<number>("paid", { key });
          const timer = task.sleep("day", "1d", { key });
          const cents = await Promise.race([form === "direct" ? paid : paid.then((value) => value), timer]);
          if (cents) return task.sleep("replay", "1m").then(() => cents);
          await task.step("remind", () => (moment === "during the reminder" ? pay(task.id) : undefined), { key });
        }
        return "suspended";
      });
      const pay = (id: string) => app.run(id).signal("paid", 4200);
      const run = await invoice.submit();
      await clock.advance("30h");
      if (moment === "on the next day") await pay(run.id);
      await clock.advance("2d");
      assert.deepEqual([await run.result(), (await run.describe()).attempt], [4200, 0]);
    });
  }
}

test("a loser that is read after all waits again", async (context) => {
  const { app, clock } = await startApp(context);
  const work = app.task("work", async (task) => {
    const first = task.signal("paid", { key: 1 });
    await Promise.race([first, task.sleep("day", "1d")]);
    const values = [await task.signal("paid", { key: 2 }), await first];
    await task.sleep("replay", "1m");
    return values;
  });
  const run = await work.submit();
  await clock.advance("2d");
  for (const value of ["a", "b"]) await run.signal("paid", value).then(() => clock.advance("1h"));
  assert.deepEqual(await run.result(), ["a", "b"]);
});

type Branch = () => Promise<unknown>;
const RACES: Record<string, (task: Task, loser: Branch, winner: Branch) => Promise<unknown>> = {
  "task.race": (task, loser, winner) => task.race([loser(), winner().then(String)]),
  "Promise.race against a step": (_task, loser, winner) => Promise.race([loser(), winner()]),
  "Promise.any": (_task, loser, winner) => Promise.any([loser(), winner().then(String)]),
};
for (const [name, race] of Object.entries(RACES)) {
  test(`a function that loses during a backoff starts nothing after the return: ${name}`, async (context) => {
    const { app, clock } = await startApp(context);
    const order = app.task("order", { retries: 3, backoff: ["1h"] }, async (task) => {
      const fulfill = async () => {
        await task.step("reserve", ({ attempt }) => (attempt === 0 ? fail() : undefined));
        await task.step("ship", () => 1);
      };
      await race(task, fulfill, () => task.step("screen", () => 1));
      await task.step("refund", () => 1);
    });
    const run = await order.submit();
    await clock.advance("1d");
    await run.result();
    assert.equal((await stepStatuses(run)).ship, undefined);
  });
}

test("a forgotten loop ends when it repeats a sleep", async (context) => {
  const { app, clock } = await startApp(context);
  let beats = 0;
  const work = app.task("work", (task) => {
    void (async () => {
      for (let key = 0; ; key++) {
        await task.step("beat", () => beats++, { key });
        await task.sleep("interval", "1h", { key });
      }
    })();
  });
  const run = await work.submit();
  await clock.advance("5h");
  assert.deepEqual([(await run.describe()).status, beats], ["completed", 2]);
});
