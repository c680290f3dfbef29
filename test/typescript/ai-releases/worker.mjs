// Runs the idioms, and prints each effect. With the argument `stall`, the runs to be killed stop in their last model call.
import { stepCountIs, tool } from "ai";
import { App } from "flowfabric";
import { durable } from "flowfabric/ai";
import { z } from "zod";
import { IDIOMS } from "./idioms.mjs";
import { fakeModel } from "./support.mjs";

const [store, mode] = process.argv.slice(2);
const warn = (warning) => console.log(JSON.stringify({ warning }));
const app = new App(store, { logger: { warn } });

const waitingBeforeSteps = (task) => ({
  approval: task.approval.bind(task),
  charge: task.charge.bind(task),
  emit: task.emit.bind(task),
  async step(name, work, options) {
    await task.signal("resume", { key: `${name} ${options.key}` });
    return task.step(name, work, options);
  },
});

app.task("idiom", { retries: 0 }, async (task, { name, way }) => {
  const record = (effect) => console.log(JSON.stringify({ run: task.id, effect }));
  const { replies, run } = IDIOMS.get(name);
  const model = fakeModel(replies, async (turn) => {
    if (mode === "stall" && way === "killed" && turn === replies.length - 1) await new Promise(() => record("stalled"));
    record(`model ${turn}`);
  });
  const execute = ({ order }) => (record(`refund ${order}`), `sent ${order}`);
  const refund = tool({ inputSchema: z.object({ order: z.number() }), execute });
  const steps = way === "suspended" ? waitingBeforeSteps(task) : task;
  const agent = (options) => ({
    ...durable(steps, { model, tools: { refund }, ...options }),
    stopWhen: stepCountIs(5),
  });
  const save = (key) => task.step("save", () => record(`saved ${key}`), { key });
  record("invoked");
  return run({ task, agent, model, refund, save, plainModel: fakeModel });
});

await app.worker({ concurrency: 200 });
