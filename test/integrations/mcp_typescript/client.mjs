// Calls every tool of `ff mcp` with the official TypeScript client, which checks each result against its schema.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { Client } from "@modelcontextprotocol/client";
import { StdioClientTransport } from "@modelcontextprotocol/client/stdio";

async function callEveryTool(mode) {
  const store = ["--url", `sqlite:${mode}.db`];
  const client = new Client({ name: "test", version: "1" }, { versionNegotiation: { mode } });
  const args = ["mcp", "--allow-writes", ...store];
  await client.connect(new StdioClientTransport({ command: "ff", args, env: process.env }));
  const { tools } = await client.listTools();
  const called = new Set();

  async function call(name, args) {
    const result = await client.callTool({ name, arguments: args }, { timeout: 300_000 });
    assert.equal(result.isError, false, result.content[0].text);
    assert.deepEqual(JSON.parse(result.content[0].text), result.structuredContent);
    called.add(name);
    return result.structuredContent.data;
  }

  const input = { text: 'é😀\n"\u0000', list: [1.5, null] };
  assert.equal((await call("start_run", { task: "resize", key: "a", input })).created, true);
  assert.deepEqual((await call("describe_run", { run: "a" })).run.input, input);
  assert.deepEqual((await call("list_tasks", {})).tasks, []);
  assert.deepEqual((await call("list_steps", { run: "a" })).steps, []);
  assert.deepEqual((await call("read_logs", { run: "a" })).logs.lines, []);
  assert.equal((await call("signal_run", { run: "a", name: "go", value: 7 })).run.status, "queued");
  assert.equal((await call("cancel_run", { run: "a" })).run.status, "cancelled");
  assert.equal((await call("search_runs", { status: "cancelled" })).runs[0].key, "a");
  assert.deepEqual((await call("get_statistics", {})).runs.counts, { cancelled: 1 });
  assert.equal((await call("preview_retry", { run: "a" })).preview.repeated, 0);
  const retry = { run: "a", finished_at: (await call("describe_run", { run: "a" })).run.finished_at };
  assert.ok((await client.callTool({ name: "retry_run", arguments: retry })).isError, "the run was cancelled");
  called.add("retry_run");

  // JavaScript can send half a surrogate pair, which the store keeps as it is written.
  await call("start_run", { task: "resize", key: "b", input: ["\ud83d"] });
  assert.deepEqual((await call("describe_run", { run: "b" })).run.input, { truncated_json: '["\\ud83d"]' });

  const program = `
import sys, time, flowfabric
app = flowfabric.App(sys.argv[1])
deploy = app.task(name="deploy")(lambda task: task.approval("ship", "Ship it?"))
with app.worker():
    run = deploy.options(key="c").submit()
    while run.status != "awaiting_approval":
        time.sleep(0.02)
`;
  execFileSync("python", ["-c", program, `${mode}.db`], { timeout: 300_000 });
  const [{ asked_at }] = (await call("describe_run", { run: "c" })).run.approvals;
  assert.equal((await call("approve_run", { run: "c", asked_at })).run.status, "queued");

  assert.equal((await client.callTool({ name: "describe_run", arguments: { run: "missing" } })).isError, true);
  await assert.rejects(client.callTool({ name: "drop_store", arguments: {} }), { code: -32602 });
  assert.deepEqual(called, new Set(tools.map((tool) => tool.name)));
  console.log(`${client.getNegotiatedProtocolVersion()}: called ${called.size} tools`);
  await client.close();
}

await callEveryTool("legacy");
await callEveryTool("auto");
