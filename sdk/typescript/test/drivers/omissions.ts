// Writes and reads results that JSON can't hold, for test/encryption/test_omissions.py.

import { text as readText } from "node:stream/consumers";
import { App, BadValue, StepFailed } from "flowfabric";

const app = new App(process.env.FF_URL!);
const invoices = (growth: number) => [1, 2].map(() => ({ cents: 4200, growth }));
const SHAPES: Record<string, unknown> = { valid: invoices(2), part: invoices(NaN), whole: NaN };

function growthOf(result: unknown): unknown {
  try {
    return Number((result as { growth: unknown }[])[0]!.growth);
  } catch (error) {
    if (error instanceof StepFailed) return "StepFailed";
    return error instanceof BadValue ? "BadValue" : String(error);
  }
}

app.task("write_typescript", (_task, { shape }: { shape: string }) => SHAPES[shape]);
app.task("read_typescript", async (task, { writer, shape }: { writer: string; shape: string }) => [
  growthOf(await task.run("child", app.remote(writer), { shape })),
  await task.step("caller", async () => growthOf(await app.remote(writer).run({ shape }))),
]);

await app.worker();
console.log("ready");
await readText(process.stdin);
await app.close();
