// The TypeScript version of test/encryption/driver.py. The extra command `jose` decrypts with an independent library.

import { text as readText } from "node:stream/consumers";
import type { RunFailed } from "flowfabric";
import { app, mark, order, refund, ship } from "./encryption-app.js";

async function call(): Promise<unknown[]> {
  const key = crypto.randomUUID();
  const input = { text: mark("input"), tenant: "first" };
  const run = await order.signalWithStart("start", mark("startsignal"), { key, subject: key, input });
  await run.signal("note", mark("signal"));
  const seen = [key, await order.requestWithStart("add", mark("request"), { key, input, timeout: "2m" })];
  await run.request("remove", "", { timeout: "2m" }).catch((error: Error) => seen.push(error.message));
  await app.publish("paid", mark("event"), { subject: key });
  seen.push(...(await run.result()), await run.value("state"));
  for await (const event of run.stream()) seen.push(event.reset ?? event.value);
  seen.push((await run.steps())[0]?.result);
  await refund.submit({ text: "" }, { key, debounce: "1h" });
  await refund
    .run({ text: mark("debounced") }, { key, debounce: 1 })
    .catch((error: RunFailed) => seen.push(error.errorType, error.message, JSON.stringify(error.details)));
  await app.publish("signup", mark("trigger"));
  await app.schedule(key, "0 0 29 2 *", ship, { text: mark("schedule"), tenant: "acme" });
  for await (const listed of app.runs({ task: "refund", key })) seen.push(listed.error?.original?.message);
  return seen;
}

async function decryptWithJose(key: string): Promise<string[]> {
  const { compactDecrypt } = await import("jose");
  const values = (await readText(process.stdin)).split("\n");
  const results = await Promise.all(values.map((compact) => compactDecrypt(compact, Buffer.from(key, "hex"))));
  return results.map(({ plaintext }) => Buffer.from(plaintext).toString());
}

const [command, argument = ""] = process.argv.slice(2);
const print = (value: unknown) => console.log(JSON.stringify(value));
if (command === "call") print(await call());
else if (command === "check") print((await app.check({ run: argument })).map(({ verdict }) => verdict));
else if (command === "jose") print(await decryptWithJose(argument));
else {
  await app.worker({ module: new URL("encryption-app.js", import.meta.url) });
  console.log("ready");
  await readText(process.stdin);
}
await app.close();
