// Erasing a run. test/e2e/access/erasure.py checks what remains in the store.

import assert from "node:assert/strict";
import { test } from "node:test";
import { App, TestApp } from "flowfabric";

test("a finished run can be erased repeatedly, and its key is free again", async (context) => {
  const app = new App("unused.db");
  const clock = await TestApp.start(app);
  context.after(() => clock.close());
  const signUp = app.task("sign up", async (task, name: string) => {
    await task.signal("confirmed");
    return name;
  });
  const run = await signUp.submit("ann", { key: "ann" });
  await assert.rejects(run.erase(), { code: "execution_not_terminal" });
  await run.signal("confirmed");
  await run.result();
  await run.erase();
  await run.erase();
  await assert.rejects(run.describe(), { code: "execution_not_found" });
  assert.notEqual((await signUp.submit("ann", { key: "ann" })).id, run.id);
});
