// Keys, sizes, callers and browsers. test/encryption in the repository's root has what all SDKs must do alike.

import assert from "node:assert/strict";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { inspect } from "node:util";
import { App, Client, contract, type EncryptionKeys, TestApp, type } from "flowfabric";
import { CompactEncrypt } from "jose";
import { collect, reaches, temporaryFolder } from "./helpers.js";

const KEY = "1a".repeat(32);
const encryptionKeys: EncryptionKeys = [["k1", KEY]];
const ROUTE = "http://127.0.0.1/api"; // never opened
const MISSING = { name: "DecryptionFailed", code: "decryption_failed", missingKey: "k1" };

type Cipher = Record<"encrypt" | "decrypt", (...texts: string[]) => string | Promise<string>>;

/** Loads a module of the build for bundlers, whose client has only web APIs. */
const importBuilt = <T>(path: string) => import(new URL(`../../dist/esm/${path}`, import.meta.url).href) as Promise<T>;

async function start(context: TestContext, ...clients: Client[]) {
  const app = new App("unused.db", { encryptionKeys, logger: { warn() {} } });
  app.limit("tenant", { each: true, running: 1 });
  const store = await TestApp.start(app, { clients });
  context.after(() => store.close());
  return app;
}

test("invalid keys are rejected, and no key is ever shown", () => {
  const entries = [["k1", KEY.slice(1)], ["k1"], [KEY, "k1"], ["none", KEY]];
  const lists = [...entries.map((entry) => [entry]), [...encryptionKeys, ...encryptionKeys], KEY, { k1: KEY }];
  for (const keys of lists) {
    const isSafe = (error: Error) => error.name === "BadValue" && !error.message.includes("1a1a");
    assert.throws(() => new Client(ROUTE, { encryptionKeys: keys as never }), isSafe);
  }
  const app = new App("unused.db", { encryptionKeys });
  assert.doesNotMatch(inspect(app, { depth: 10 }), /1a ?1a/);
  assert.throws(() => app.task("a", { on: "signup", limitBy: { tenant: "/id" } }, () => 1), /encrypted event/);
});

test("a key without an ID shows the form of the variable", (context) => {
  process.env.FF_ENCRYPTION_KEYS = KEY;
  context.after(() => delete process.env.FF_ENCRYPTION_KEYS);
  assert.throws(() => new Client(ROUTE), /ID:KEY/);
});

test("node:crypto and WebCrypto read each other's values, and never repeat an IV", async () => {
  const { NodeCipher } = await importBuilt<{ NodeCipher: new (key: string) => Cipher }>("node-cipher.js");
  const { WebCipher } = await importBuilt<{ WebCipher: new (key: string) => Cipher }>("client/web-cipher.js");
  const [node, web] = [new NodeCipher(KEY), new WebCipher(KEY)];
  const texts = ["", "a", "ab", "\ufeffmark", "😀", ...[5461, 5462, 20_000].map((count) => "€".repeat(count))];
  for (const [writer, reader] of [[node, web] as const, [web, node] as const]) {
    for (const text of texts) assert.equal(await reader.decrypt(await writer.encrypt("e30", text)), text);
    const ivs = new Set<string | undefined>();
    for (let count = 0; count < 300; count++) ivs.add((await writer.encrypt("e30", "same")).split(".")[2]);
    assert.equal(ivs.size, 300);
  }
});

test("a client with only WebCrypto exchanges rich values with a worker, and keeps its order", async (context) => {
  const web = await importBuilt<{ Client: typeof Client }>("client/index.js");
  const [encrypt, decrypt] = [
    context.mock.method(crypto.subtle, "encrypt"),
    context.mock.method(crypto.subtle, "decrypt"),
  ];
  const client = new web.Client(ROUTE, { encryptionKeys });
  const app = await start(context, client);
  const echo = contract("echo", { input: type<unknown>(), values: "rich" });
  app.task(echo, async (task, input) => [input, await task.signal("go")]);
  const inputs = ["x".repeat(500_000), new Set(["ü"]), "last"];
  const [run] = await client.remote(echo).submitMany(inputs.map((input) => ({ input, options: { key: "one" } })));
  await run!.signal("go", new Date(5));
  assert.deepEqual(await run!.result(), [inputs[0], new Date(5)]);
  assert.deepEqual([encrypt.mock.callCount(), decrypt.mock.callCount()], [6, 2]);
});

test("with WebCrypto, submissions without an input keep their place", async (context) => {
  const web = await importBuilt<{ Client: typeof Client }>("client/index.js");
  const client = new web.Client(ROUTE, { encryptionKeys });
  await start(context, client);
  const task = client.remote(contract("unserved", { input: type<unknown>(), values: "rich" }));
  const inputs = [undefined, "text", undefined, new Date(5), undefined, undefined, "last"];
  const { connection } = client as unknown as { connection: { submit(body: string): Promise<string> } };
  const submit = context.mock.method(connection, "submit");
  await task.submitMany(inputs.map((input, index) => ({ input, options: { key: String(index) } })));
  const keys = submit.mock.calls.map((call) => (JSON.parse(call.arguments[0]) as { key: string }).key);
  assert.deepEqual(keys, Object.keys(inputs));
});

test("a browser reads the stream through the relay, and a caller without the key cannot", async (context) => {
  const keyless = new Client(ROUTE);
  const app = await start(context, keyless);
  const words = ["ü".repeat(24_000), "a\nb", "ü".repeat(24_000)];
  const chat = app.task("chat", (task) => {
    assert.throws(() => task.emit("x".repeat(49_200)), /bytes when encrypted, and the limit is 65536/);
    words.forEach((word) => task.emit(word));
    throw new RangeError("secret");
  });
  const run = await chat.submit();
  await assert.rejects(run.result(), { errorType: "RangeError", message: "secret" });
  const token = await run.token();
  const browserOf = (server: Client) =>
    new Client(ROUTE, { fetch: (url, options) => server.relay(new Request(url, options)) }).run(run.id, { token });
  assert.deepEqual(
    await collect(browserOf(app).stream()),
    words.map((value, at) => ({ id: at + 1, value })),
  );
  await assert.rejects(collect(browserOf(keyless).stream()), MISSING);
  await assert.rejects(keyless.run(run.id).result(), MISSING);
  assert.equal((await keyless.run(run.id).describe()).error?.type, "RangeError");
});

test("a value from another JOSE library is decrypted, and an envelope inside a value is not", async (context) => {
  const keyless = new Client(ROUTE);
  const app = await start(context, keyless);
  const echo = app.task("echo", (task, input: { $jwe: string }) => task.step("copy", () => input));
  const header = { kid: "k1", enc: "A256GCM", alg: "dir" };
  const $jwe = await new CompactEncrypt(Buffer.from("42")).setProtectedHeader(header).encrypt(Buffer.from(KEY, "hex"));
  assert.equal(await app.run((await keyless.remote("echo").submit({ $jwe })).id).result(), 42);
  assert.deepEqual(await echo.run({ $jwe }), { $jwe });
});

test("a contract has to name the limit that the server cannot read", async (context) => {
  const app = await start(context);
  const report = contract("report", { input: type<{ tenant: string }>() });
  await app.task(report, { limitBy: { tenant: "/tenant" } }, () => undefined).run({ tenant: "acme" });
  await assert.rejects(app.remote(report).submit({ tenant: "acme" }), /add "tenant:KEY"/);
  await app.remote(report).run({ tenant: "acme" }, { extraLimits: ["tenant:acme"] });
});

test("a signal under a wrong key is set aside only if the worker's key fits another value", async (context) => {
  const sender = new Client(ROUTE, { encryptionKeys: [["k1", "2b".repeat(32)]] });
  const app = await start(context, sender);
  const order = app.task("order", async (task, input?: string) => [input ?? null, await task.signal("paid")]);
  const [proven, unproven] = [await order.submit("secret"), await order.submit(undefined)];
  for (const run of [proven, unproven]) {
    await reaches(run, "awaiting_signal");
    await sender.run(run.id).signal("paid", 1);
  }
  await proven.signal("paid", 2);
  assert.deepEqual(await proven.result(), ["secret", 2]);
  await assert.rejects(unproven.result(), { errorType: "DecryptionFailed" });
  assert.equal((await unproven.describe()).warnings?.[0]?.step, "paid");
});

test("a retry resumes a child that was started before encryption was turned on", async (context) => {
  const store = join(temporaryFolder(context), "runs.db");
  let [payments, id] = [0, ""];
  for (const keys of [[], encryptionKeys]) {
    const app = new App(store, { encryptionKeys: keys, logger: { warn() {} } });
    const child = app.task("child", async (task, cents: number) => {
      await task.step("pay", () => (payments += cents));
      await task.step("mail", () => assert.ok(keys.length));
    });
    const parent = app.task("parent", async (task) => task.run("child", child, await task.step("price", () => 5)));
    try {
      await app.worker({ handleSignals: false });
      if (id) await app.run(id).retry({ fromStep: "price" });
      else ({ id } = await parent.submit());
      await reaches(app.run(id), keys.length ? "completed" : "failed");
    } finally {
      await app.close();
    }
  }
  assert.equal(payments, 5);
});
