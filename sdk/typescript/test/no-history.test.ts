// Tasks with the option `history: false`.

import assert from "node:assert/strict";
import { test } from "node:test";
import { App, TestApp } from "flowfabric";

test("history: false discards the result of a plain run, and stores other runs in full", async (context) => {
  const app = new App("unused.db");
  const mail = app.task("mail", { history: false }, (_task, to: string) => {
    if (!to) throw new Error("no address");
    return `sent to ${to}`;
  });
  const clock = await TestApp.start(app, { lease: "1d" });
  context.after(() => clock.close());
  const [plain, failed] = [await mail.submit("ann"), await mail.submit("")];
  const keyed = await mail.submit("bob", { key: "welcome" });
  await assert.rejects(plain.result(), { code: "result_discarded", field: "history", message: /history: false/ });
  await clock.advance("6m");
  await assert.rejects(plain.describe(), { name: "RunNotFound" });
  await assert.rejects(failed.result(), /no address/);
  assert.equal(await keyed.result(), "sent to bob");
  assert.throws(() => app.task("odd", { history: "no" as never }, () => 1), { field: "history" });
});
