// The TypeScript SDK's tasks for upgrade.py. Both releases run this file, and worker.py has the same tasks.

const assert = require("node:assert/strict");
const { appendFileSync, existsSync, writeFileSync } = require("node:fs");
const { App, NonRetryable } = require("flowfabric");

const app = new App(process.env.SERVER_URL);
const isUpgraded = existsSync("upgraded");
const retryLater = { retries: 1, backoff: ["1h"] };

function record(step, status) {
  appendFileSync("effects.txt", `node-${status} ${step}\n`);
  return `${step} ✓`;
}

async function work(status) {
  record("work", status);
  if (isUpgraded) return;
  if (status === "running") await new Promise(() => {});
  if (status === "retrying") throw new Error("try again later");
  if (status === "failed") throw new NonRetryable("fixed in the next deploy");
}

const job = app.task("node", retryLater, async (task, { status }) => {
  const first = await task.step("first", () => record("first", status));
  await task.step("work", () => work(status), retryLater);
  if (["sleeping", "child"].includes(status)) await task.sleep("nap", "1h");
  if (["awaiting_signal", "cancelled"].includes(status)) assert.equal(await task.signal("paid"), 42);
  if (status === "awaiting_approval") assert.ok(await task.approval("ship", "Ship it?"));
  if (status === "awaiting_children") {
    assert.deepEqual(await task.all("children", job, [{ status: "child" }]), [["first ✓", "last ✓"]]);
  }
  return [first, await task.step("last", () => record("last", status))];
});

app.task("node-late", { queue: "node", deadline: "1s" }, (task, { status }) => task.signal(status));

const queues = ["node", "node-paused", ...(isUpgraded ? ["node-unserved"] : [])];
app.worker({ queues, lease: "10m" }).then(() => writeFileSync("node.ready", ""));
