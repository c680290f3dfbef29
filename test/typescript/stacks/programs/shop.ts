// A workflow that pauses twice, until the test creates a file.

import { existsSync, writeSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { App, currentStep } from "flowfabric";

export const app = new App(process.env.STORE!);

/** Unlike `console.log`, it also writes while the event loop is blocked. */
export const print = (line: string): void => void writeSync(1, `${line}\n`);

const weigh = app.task("weigh", (_task, item: string) => item.length);

export const order = app.task("order", { retries: 3, backoff: ["1ms"] }, async (task, items: string[]) => {
  const receipt = await task.step("charge", async () => {
    await setTimeout(1); // the current step must survive an await
    if (currentStep()?.attempt === 0) throw new Error("the bank is busy");
    print("charged");
    return "receipt-1";
  });
  await task.step("pack", () => {
    task.emit("packing");
    print("packing");
    while (!existsSync("packed")) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
  });
  const weights = await Promise.all(items.map((item) => task.run("weigh", weigh, item, { key: item })));
  await task.sleep("settle", "10ms");
  task.emit("ready");
  if (!(await task.approval("ship", "Ship it?"))) return undefined;
  await task.step("send", async () => {
    print(`shipping in process ${process.pid} of ${process.ppid}`);
    while (!existsSync("shipped")) await setTimeout(20);
    print("shipped");
  });
  return { receipt, weights };
});
