// A second app, which isolated processes can import. travel.py has the same tasks.

const { appendFileSync, existsSync } = require("node:fs");
const { setTimeout: sleep } = require("node:timers/promises");
const { App, CancelRequested, NonRetryable, StepFailed } = require("flowfabric");
const { sideEffect } = require("./effects.cjs");

const app = new App(process.env.SHOP_STORE);
const define = (name, options, handler) => app.task(`${name}-node`, { queue: "travel-node", ...options }, handler);

define("trip", {}, async (task, { key }) => {
  const items = ["flight", "hotel"];
  try {
    await Promise.all([...items.map((item) => sideEffect(task, key, item, {})), task.signal("confirmed")]);
  } catch (error) {
    if (!(error instanceof CancelRequested)) throw error;
    for (const item of items) await sideEffect(task, key, `undo ${item}`, { cleanup: true });
    throw error;
  }
});

const payout = define("payout", {}, async (task, { key }) => {
  await sideEffect(task, key, "wire", { atMostOnce: true }).catch((error) => {
    if (!(error instanceof StepFailed)) throw error; // A disruption has interrupted the step.
  });
  throw new NonRetryable("the account is closed");
});

payout.afterFailure((task, failure) => sideEffect(task, failure.input.key, "notify", {}));

define("payroll", {}, async (task, { key, once }) => {
  for (let number = 0; ; number++) {
    const pay = async () => {
      appendFileSync(`${key}.paid`, `${number}\n`);
      await sleep(700);
      return existsSync(`${key}.closed`);
    };
    if (await task.step("pay", pay, { key: number, atMostOnce: once })) return number + 1;
  }
});

define("ticket", { isolation: "process", limitBy: { tenant: "/tenant" } }, (task, { key, tenant }) =>
  sideEffect(task, key, "render", { limit: `tenant:${tenant}` }),
);

define("member", { on: "joined-node", cancelOn: "left" }, async (task, { key }) => {
  const greeting = await sideEffect(task, key, "greet", { cleanup: true });
  const visits = [];
  for (const number of [0, 1]) visits.push(await task.listen("visited", { key: number, cleanup: true }));
  try {
    return { "extra visit": await task.listen("visited") };
  } catch (error) {
    if (!(error instanceof CancelRequested)) throw error;
    return { greeting, visits, reason: error.message };
  }
});

exports.app = app;
