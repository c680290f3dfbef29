// The shop's tasks in JavaScript. shop.py has the same tasks.

const { existsSync, writeFileSync } = require("node:fs");
const { setTimeout: sleep } = require("node:timers/promises");
const { App } = require("flowfabric");
const { sideEffect } = require("./effects.cjs");
const { app: travel } = require("./travel.cjs");

const { SHOP_POD: pod, SHOP_LEASE_S: leaseS, SHOP_STORE: store } = process.env;

const app = new App(store);
for (const [name, running] of Object.entries(require("./limits.json"))) app.limit(name, { each: true, running });

const define = (name, handler) => app.task(`${name}-node`, { queue: "node" }, handler);

async function passGate(gate) {
  if (!gate) return;
  writeFileSync(`${gate}.reached`, "");
  while (!existsSync(`${gate}.open`)) await sleep(20);
}

app.task("notice-node", { queue: "node", history: false }, (task, { key }) => {
  writeFileSync(`${key}.noticed`, "");
  return key;
});

const parcel = define("parcel", (task, { key, warehouse }) => sideEffect(task, key, "pack", { limit: warehouse }));

define("order", async (task, { key, tenant, warehouse, parcels }) => {
  await sideEffect(task, key, "reserve", { limit: tenant });
  const cents = await task.signal("paid");
  const charge = await sideEffect(task, key, "charge", { limit: "gateway:cards", limits: ["gateway:cards"] });
  const inputs = Array.from({ length: parcels }, (_, number) => ({ key: `${key}/${number}`, warehouse }));
  const packed = await task.all("parcels", parcel, inputs, { extraLimits: [warehouse] });
  await task.sleep("pickup", "100ms");
  return { cents, charge, packed };
});

define("chat", async (task, { key, words, gate }) => {
  async function answer(token) {
    for (let number = 0; number < words; number++) {
      task.emit([token, number]);
      await sleep(50);
      if (number === Math.floor(words / 2)) await passGate(gate);
    }
  }
  task.emit("welcome");
  await task.signal("question");
  return sideEffect(task, key, "answer", { work: answer });
});

define("cart", async (task, { key, items }) => {
  let total = 0;
  for (let number = 0; number < items; number++) {
    const request = await task.request("add", { key: number });
    const token = await sideEffect(task, key, `hold-${number}`, {});
    total += request.value;
    task.expose("total", total);
    await request.reply({ total, token });
  }
  return total;
});

define("review", (task, { order_key }) =>
  task.step("check", async () => (await app.check({ run: order_key }))[0].verdict, { retries: 5 }),
);

define("digest", (task, { key }) => sideEffect(task, `${key}/${task.tags.scheduled_for}`, "send", {}));

define("receipt", (task, { key, gate }) => sideEffect(task, key, "send", { work: () => passGate(gate) }));

async function main() {
  const workers = [
    await app.worker({ queues: ["node"], concurrency: 16, lease: `${leaseS}s` }),
    await app.worker({ queues: [pod], lease: `${2 * leaseS}s` }),
    await travel.worker({ module: require.resolve("./travel.cjs"), concurrency: 4, lease: `${leaseS}s` }),
  ];
  writeFileSync(`${process.env.TMPDIR}/ready`, "");
  await Promise.all(workers.map((worker) => worker.stopped));
  await Promise.all([app.close(), travel.close()]);
}

main();
