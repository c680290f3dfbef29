// The task of the embedded deployment in JavaScript. till.py has the same task.
// usage: till.cjs work SLOTS

const { existsSync, writeFileSync } = require("node:fs");
const { setTimeout: sleep } = require("node:timers/promises");
const { App } = require("flowfabric");
const { record } = require("./effects.cjs");

const app = new App(process.env.SHOP_STORE);

async function charge(key) {
  const isFirst = !existsSync(`${key}.reached`);
  record("effect", { key, pod: process.env.SHOP_POD });
  writeFileSync(`${key}.reached`, "");
  while (isFirst && !existsSync(`${key}.open`)) await sleep(100);
}

app.task("sale-node", { queue: "node" }, (task, { key }) => task.step("charge", () => charge(key)));

async function main() {
  const worker = await app.worker({ concurrency: Number(process.argv[3]), grace: "10m" });
  await worker.stopped;
  await app.close();
}

main();
