// Integers that a JavaScript number cannot hold, as other languages send them.

import assert from "node:assert/strict";
import { test } from "node:test";
import { collect, startApp } from "./helpers.js";

const ID = 2n ** 63n - 1n;

for (const encryptionKeys of [undefined, [["k1", "1a".repeat(32)]] as const]) {
  test(`a large integer keeps its digits on every path: ${encryptionKeys ? "encrypted" : "plain"}`, async (context) => {
    const { app, clock } = await startApp(context, { encryptionKeys });
    const echo = app.task("echo", (_task, value: unknown) => value);
    const work = app.task("work", async (task, input: unknown) => {
      const saved = await task.step("save", () => input, { input });
      task.emit(saved);
      return [saved, await task.all("echo", echo, [input]), await task.signal("id"), await task.listen("seen")];
    });
    const input = { id: -ID, text: `a ${ID} "${ID}`, numbers: [1e18, 2 ** 53, 2 ** 70, 0.1 + 0.2] };
    const run = await work.submit(input);
    await run.signal("id", ID);
    await app.publish("seen", [ID]);
    await clock.advance("1m");
    assert.deepEqual(await run.result(), [input, [input], ID, [ID]]);
    assert.deepEqual(
      (await collect(run.stream())).map((event) => !event.reset && event.value),
      [input],
    );
  });
}

test("a BigInt that would come back as a number is rejected", async (context) => {
  const { app } = await startApp(context);
  await assert.rejects(app.remote("echo").submit(5n), /a bigint cannot be stored/);
});
