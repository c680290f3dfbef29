// The connection of macOS and Windows, which a test build of the server imitates on Linux.

import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { App } from "flowfabric";
import { collect, startNode, temporaryFolder, until } from "./helpers.js";

process.env.FF_OS_BACKEND = "portable";

test("a blocked event loop keeps its lease over loopback TCP", async (context) => {
  const store = join(temporaryFolder(context), "é x.db");
  const source = `
    app.task("block", async (task) => {
      console.log("blocking");
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 35000);
      task.emit("done");
    });
    await app.worker({ lease: "30s" });`;
  const worker = startNode(context, store, source);
  const app = new App(store);
  context.after(() => app.close());
  const run = await app.remote("block").submit(null);
  assert.deepEqual(await collect(run.stream()), [{ id: 1, value: "done" }]);
  await run.result();
  await worker.prints("blocking");
  assert.deepEqual(worker.lines, ["blocking"]);
  assert.match(readFileSync(`${store}.sock`, "utf8"), /"token"/);
});

test("another program on the server's port receives neither the token nor a request", async (context) => {
  const requests: string[] = [];
  const impostor = createServer((socket) => {
    socket.on("error", () => undefined).setEncoding("utf8");
    socket.on("data", (text: string) => {
      requests.push(text);
      socket.write(`HTTP/1.1 200 OK\r\nContent-Length: 76\r\n\r\n{"proof":"${"0".repeat(64)}"}`);
    });
  });
  await once(impostor.listen(0, "127.0.0.1").unref(), "listening");
  const url = `http://127.0.0.1:${(impostor.address() as AddressInfo).port}`;
  const program = join(temporaryFolder(context), "ff-server");
  writeFileSync(program, `#!/bin/sh\necho '${JSON.stringify({ url, token: "the-token" })}'\nexec cat\n`, {
    mode: 0o755,
  });
  const source = `
    process.env.FLOWFABRIC_SERVER = ${JSON.stringify(program)};
    await app.remote("order").submit(1);`;
  startNode(context, "unused.db", source);
  await until(() => requests.length >= 2);
  for (const request of requests)
    assert.match(request, /^GET \/v1\/proof\/\w{32} HTTP\/1.1\r\nHost: localhost\r\n\r\n$/);
});
