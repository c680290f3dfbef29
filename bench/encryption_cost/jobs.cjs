// Usage: jobs.cjs SDK STORE RUNS. Prints the seconds per job to submit and to drain.

const assert = require("node:assert");
const { randomBytes } = require("node:crypto");
const { App } = require(process.argv[2]);

async function secondsPerJob(jobs, work) {
  const began = performance.now();
  await work();
  return (performance.now() - began) / 1000 / jobs;
}

async function main(store, count) {
  const app = new App(store);
  const echo = app.task("echo", (_task, { text }) => text);
  const [singles, input] = [Math.ceil(count / 10), { text: randomBytes(512).toString("hex") }];
  let last = await echo.submit(input); // starts the server
  const single = await secondsPerJob(singles, async () => {
    for (let number = 0; number < singles; number++) await echo.submit(input);
  });
  const bulk = await secondsPerJob(count, async () => {
    last = (await echo.submitMany(Array(count).fill({ input }))).at(-1);
  });
  const drain = await secondsPerJob(singles + count, async () => {
    await app.worker({ concurrency: 100 });
    assert.equal(await last.result(), input.text);
  });
  await app.close();
  console.log(JSON.stringify({ single, bulk, drain }));
}

main(process.argv[3], Number(process.argv[4]));
