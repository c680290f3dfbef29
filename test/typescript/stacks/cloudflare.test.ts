// The client in workerd, the runtime of Cloudflare Workers.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { test, type TestContext } from "node:test";
import { build } from "esbuild";
import { App, Client } from "flowfabric";
import { newFolder, Process, startServer } from "./processes.js";

const WORKERD = resolve(
  `node_modules/@cloudflare/workerd-linux-${process.arch === "arm64" ? "arm64" : "64"}/bin/workerd`,
);

/** The Worker has no Node APIs, and all its requests go to the server. */
const configuration = (url: string, key: string) => `
  using Workerd = import "/workerd/workerd.capnp";
  const config :Workerd.Config = (
    services = [
      (name = "main", worker = (
        modules = [(name = "worker.js", esModule = embed "worker.js")],
        compatibilityDate = "2025-09-01",
        bindings = [(name = "FF_URL", text = "${url}"), (name = "KEY", text = "${key}")],
        globalOutbound = "server")),
      (name = "server", external = (address = "${new URL(url).host}", http = ()))],
    sockets = [(name = "http", address = "127.0.0.1:0", http = (), service = "main")]);`;

async function greetGuests(context: TestContext, key: string): Promise<string> {
  const folder = newFolder();
  const url = await startServer(context, folder);
  await using app = new App(url, { encryptionKeys: key ? [["k1", key]] : [] });
  app.task("greet", async (task, name: string) => {
    task.emit(name);
    return `${await task.signal<string>("greeting")}, ${name}`;
  });
  await app.worker();

  const bundling = { bundle: true, format: "esm" as const, conditions: ["workerd", "worker", "browser"] };
  await build({ ...bundling, entryPoints: ["programs/cloudflare.ts"], outfile: join(folder, "worker.js") });
  writeFileSync(join(folder, "config.capnp"), configuration(url, key));
  const workerd = new Process(context, [WORKERD, "serve", "config.capnp", "--verbose", "--control-fd=1"], folder);
  const port = await workerd.prints(/"event":"listen".*"port":(\d+)/);

  const greet = async (name: string) => {
    const response = await fetch(`http://127.0.0.1:${port}`, { method: "POST", body: name });
    assert.equal(response.status, 200, workerd.lines.join("\n"));
    assert.deepEqual(await response.json(), { events: [name], result: `Hello, ${name}` });
  };
  await Promise.all(Array.from({ length: 20 }, (_, index) => greet(`guest ${index}`)));
  await greet("a later guest");
  return url;
}

test("concurrent requests of a Worker share a client to submit, signal, stream and wait", async (context) => {
  await greetGuests(context, "");
});

test("a Worker encrypts and decrypts values with WebCrypto", async (context) => {
  const keyless = new Client(await greetGuests(context, "1a".repeat(32)), { encryptionKeys: [] });
  let count = 0;
  for await (const { id } of keyless.runs({ task: "greet" })) {
    await assert.rejects(keyless.run(id).input(), { name: "DecryptionFailed" });
    count++;
  }
  assert.equal(count, 21);
});
