// Workers with different definitions of one task.

import assert from "node:assert/strict";
import { test } from "node:test";
import { App, TestApp } from "flowfabric";
import { z } from "zod";
import { until } from "./helpers.js";

test("an outdated worker leaves a run whose input has a field that its schema drops or rejects", async (context) => {
  const warnings: string[] = [];
  const older = new App("unused.db", { logger: { warn: (line) => warnings.push(line) } });
  const newer = new App("unused.db");
  older.task("lax", { on: "paid", input: z.object({}) }, () => "older");
  older.task("strict", { on: "paid", input: z.strictObject({}) }, () => "older");
  for (const name of ["lax", "strict"]) newer.task(name, { on: "paid", version: 2 }, () => "newer");
  const clock = await TestApp.start(older, { clients: [newer] });
  const idle = await newer.worker({ queues: ["elsewhere"], handleSignals: false });
  context.after(() => idle.stop().then(() => clock.close()));
  await older.publish("paid", { cents: 5 });
  await until(() => warnings.length >= 2);
  assert.match(warnings.join(), /task lax, whose schema drops cents/);
  for (const warning of warnings) assert.match(warning, /cannot decode a value \(deferred\)/);
});
