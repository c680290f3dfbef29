// Steps that record their executions in the ledger. effects.py explains them.

const { openSync, writeSync } = require("node:fs");
const { setTimeout: sleep } = require("node:timers/promises");

const pod = process.env.SHOP_POD;
const ledger = openSync("ledger.jsonl", "a");
const now = () => Number(process.hrtime.bigint()) / 1e9; // the clock of Python's time.monotonic
const record = (kind, fields) => writeSync(ledger, `${JSON.stringify({ kind, at: now(), ...fields })}\n`);

async function sideEffect(task, key, step, { limit = null, work = () => sleep(100), ...options }) {
  const [token, asked] = [crypto.randomUUID(), now()];
  async function execute() {
    const began = now();
    await work(token);
    record("execution", { key, step, token, limit, pod, asked, began });
    return token;
  }
  const saved = await task.step(step, execute, options);
  record("result", { key, step, token, saved });
  return saved;
}

module.exports = { record, sideEffect };
