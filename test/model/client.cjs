// Performs calls with the TypeScript SDK for routes.py: one JSON request and one JSON response per line.
// usage: node client.cjs SDK_FOLDER URL
const { createInterface } = require("node:readline");
const { Client } = require(`${process.argv[2]}/dist/cjs/client/index.js`);

const client = new Client(process.argv[3]);
const calls = {
  submit: (task, runs) => client.remote(task).submitMany(runs),
  signalWithStart: async (task, [{ input, options }]) => [
    await client.remote(task).signalWithStart("message", input.label, { ...options, input }),
  ],
  signal: (id, value) => client.run(id).signal("message", value),
  schedule: (name, cron, task, input, options) => client.schedule(name, cron, client.remote(task), input, options),
  unschedule: (name) => client.unschedule(name).then(() => []),
  publish: async (name, value, options) => [{ id: await client.publish(name, value, options) }],
  control: (id, command) => client.run(id)[command](),
  retry: (id, fresh, force, rerun) => client.run(id).retry({ fresh, force, rerun }),
  edit: (id, options) => client.run(id).edit(options),
};

createInterface({ input: process.stdin }).on("line", async (line) => {
  const [name, ...args] = JSON.parse(line, (field, value) => (field === "startAt" ? new Date(value) : value));
  try {
    const runs = (await calls[name](...args)) ?? [];
    console.log(JSON.stringify({ ids: runs.map((run) => run.id) }));
  } catch (error) {
    if (!error.code) throw error;
    console.log(JSON.stringify({ error: `${error.code} ${error.runId ?? ""} ${error.message}` }));
  }
});
