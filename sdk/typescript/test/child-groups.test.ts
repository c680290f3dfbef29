// A replay of `task.all` with another list than the one that started the children.

import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import type { AppOptions } from "flowfabric";
import { startApp } from "./helpers.js";

/** A capital letter stands for the same input with another field. */
const toInput = (name: string) => (/[A-Z]/.test(name) ? { name: name.toLowerCase(), priority: 0 } : { name });

/** Each invocation of the parent takes the next list, and the last one repeats. With "-", it returns early. */
async function replay(context: TestContext, lists: string[], options?: AppOptions) {
  const { app, clock } = await startApp(context, options);
  const started: string[] = [];
  const child = app.task("child", async (task, { name }: { name: string }) => {
    await task.step("start", () => void started.push(name));
    await task.sleep("work", "1m");
    if (name === "!") throw new Error("invalid name");
    return name.toUpperCase();
  });
  const parent = app.task("parent", { retries: 2 }, async (task) => {
    const inputs = [...(lists.length > 1 ? lists.shift()! : lists[0]!)].map(toInput);
    if (inputs[0]?.name === "-") return "nothing to do";
    const results = await task.all("children", child, inputs);
    await task.sleep("rest", "1m");
    return results.join("");
  });
  const run = await parent.submit();
  await clock.advance("1h");
  const outcome = await run.result().catch(({ message }: Error) => message);
  return { run, clock, outcome, started: () => started.sort().join("") };
}

const CASES: [name: string, lists: string[], outcome: RegExp, started: string][] = [
  ["a reordered list gets each input's result", ["abca", "caab"], /^CAAB$/, "aabc"],
  ["an emptied list completes", ["ab", ""], /^$/, "ab"],
  ["an omitted child's failure is thrown", ["a!", "a"], /invalid name/, "!a"],
  ["an emptied list doesn't hide a failure", ["!", ""], /invalid name/, "!"],
  ["an early return doesn't hide a failure", ["a!", "-"], /invalid name/, "!a"],
  ["inputs that gain a field keep their children", ["ab", "BA"], /^BA$/, "ab"],
  ["a new input is started once", ["ab", "cab", "bca"], /^BCA$/, "abc"],
  ["an input that replaces a started one fails the run", ["ab", "ac"], /inputs\[1\] is new.*in a step/, "ab"],
];
for (const [name, lists, outcome, started] of CASES) {
  for (const encryptionKeys of [undefined, [["k1", "1a".repeat(32)]] as const]) {
    test(`${name}${encryptionKeys ? ", with encryption" : ""}`, async (context) => {
      const result = await replay(context, [...lists], { encryptionKeys });
      assert.match(result.outcome, outcome);
      assert.equal(result.started(), started);
    });
  }
}

for (const [before, after, started] of [
  ["a!", "ba", "!ab"],
  ["!!", "b", "!!b"],
  ["a!", "bc", "!abc"],
] as const) {
  test(`after a retry, a corrected input replaces the children that failed: ${before}`, async (context) => {
    const lists: string[] = [before];
    const result = await replay(context, lists);
    lists[0] = after;
    await result.run.retry();
    await result.clock.advance("1h");
    assert.deepEqual([await result.run.result(), result.started()], [after.toUpperCase(), started]);
  });
}

test("a parent's description counts its finished children", async (context) => {
  const { app, clock } = await startApp(context);
  const child = app.task("child", (task, hours: number) => task.sleep("work", `${hours}h`));
  const run = await app.task("parent", (task) => task.all("children", child, [1, 5])).submit();
  await clock.advance("2h");
  const { childCount, finishedChildCount } = await run.describe();
  assert.deepEqual([childCount, finishedChildCount], [2, 1]);
});

test("an early return waits for the children of a list", async (context) => {
  const { app, clock } = await startApp(context);
  const child = app.task("child", (task, hours: number) => task.sleep("work", `${hours}h`));
  const pending = [2];
  const parent = app.task("parent", async (task) => {
    if (pending.length > 0)
      await Promise.all([task.all("children", child, pending.splice(0)), task.sleep("nap", "1h")]);
  });
  const run = await parent.submit();
  await clock.advance("90m");
  assert.notEqual((await run.describe()).status, "completed");
  await clock.advance("1h");
  assert.equal((await run.describe()).status, "completed");
});
