// The tasks of encryption.ts. They have their own module, because an isolated process imports it.

import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { App, NonRetryable, type Step, type StepFailed } from "flowfabric";

type Order = { text: string; tenant: string };

export const app = new App(process.env.FF_URL!);
app.limit("tenant", { each: true, running: 100 });
export const mark = (kind: string) => `secrettypescript${kind}x`;
const limitBy = { tenant: "/tenant" };
const isolation = process.env.ISOLATE ? "process" : undefined;

export const ship = app.task("ship", { limitBy, isolation }, async (task, { text }: Order) => [
  text,
  await task.step("pack", () => mark("childresult")),
]);

export const refund = app.task<{ text: string }>("refund", (task) =>
  task.step("decline", () => Promise.reject(new NonRetryable(mark("error"), { details: mark("details") }))),
);
refund.afterFailure((task, { input, errorType, message }) => task.expose("failure", [input, errorType, message]));

app.batch("welcome", { on: "signup", size: 2, wait: 1 }, (_task, names: string[]) => names);

export const order = app.task("order", { limitBy, values: "rich" }, async (task, { text, tenant }: Order) => {
  if (tenant === "first") await task.continueAsNew({ text: `${text} ${mark("continued")}`, tenant: "second" });
  const lookUp = ({ attempt }: Step) => {
    if (attempt === 0) throw new Error(mark("steperror") + "é".repeat(40_000));
    task.emit(mark("stepstream"));
    return mark("step");
  };
  const seen = [text, await task.step("look up", lookUp, { retries: 1, backoff: [1], input: mark("stepinput") })];
  const dates = await task.step("dates", () => ({ [mark("types")]: new Date(0) }));
  dates[mark("types")]!.getTime();
  task.log(mark("log"));
  task.emit(mark("stream"));
  task.expose("state", mark("exposed"));
  seen.push(...(await task.run("ship", ship, { text: mark("childinput"), tenant: "Acme Ltd" })));
  await task
    .run("refund", refund, { text: "" })
    .catch((error: StepFailed) => seen.push(error.errorType, error.message));
  const request = await task.receive("inbox", { requests: ["add"] });
  await request.reply(mark("reply"));
  await (await task.request("remove")).reject(mark("rejection"));
  seen.push(request.value as string);
  seen.push(await task.signal<string>("start"), ...(await task.signals<string>("note")));
  return [...seen, await task.listen<string>("paid"), mark("result")];
});

app.task("resume", async (task) => {
  task.emit("started");
  await task.step("charge", () => crypto.randomUUID());
  task.expose("state", "charged");
  await task.run("refund", refund, { text: "again" });
});

app.task("parallel", async (task, { folder }: { folder: string }) => {
  const work = async () => {
    writeFileSync(join(folder, crypto.randomUUID()), "");
    while (!existsSync(join(folder, "finish"))) await setTimeout(10);
  };
  return (await Promise.all([task.step("work", work), task.signal("go")]))[1];
});
