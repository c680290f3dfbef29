// run.watch and the React hook, against a real server. A wrapper of fetch counts and cuts the streams.

import assert from "node:assert/strict";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { App, contract, type } from "flowfabric";
import { Client, type RunSnapshot } from "flowfabric/client";
import { type RunState, useRun, type UseRunOptions } from "flowfabric/react";
import { Window } from "happy-dom";
import { createElement, StrictMode } from "react";
import { createRoot } from "react-dom/client";
import { renderToString } from "react-dom/server";
import { collect, gate, temporaryFolder, until } from "./helpers.js";

const Answer = contract("answer", { events: type<string>() });
const textOf = (snapshot?: RunSnapshot<string>) => snapshot?.events.map(({ value }) => value).join(" ");

/** The run emits "intro draft". After `retry`, it emits "final" in place of the draft, and after a signal, "end". */
async function startAnswer(context: TestContext) {
  const app = new App(join(temporaryFolder(context), "app.db"), { logger: { ...console, warn() {}, error() {} } });
  context.after(() => app.close());
  const failure = gate();
  let attempts = 0;
  const answer = app.task(Answer, async (task) => {
    task.emit("intro");
    const write = async () => {
      task.emit(attempts++ === 0 ? "draft" : "final");
      if (attempts > 1) return task.progress(50, "written");
      await failure.opened;
      throw new Error("the model failed");
    };
    await task.step("write", write, { retries: 1, backoff: [1] });
    await task.signal("finish");
    task.emit("end");
  });
  await app.worker({ grace: 0 });
  const url = new URL(await app.consoleUrl()).origin;

  const streams: { after: string | null; signal: AbortSignal; cut(): void }[] = [];
  const realFetch = fetch;
  context.mock.method(globalThis, "fetch", (target: string, init: RequestInit & { signal: AbortSignal }) => {
    const { pathname, searchParams } = new URL(target);
    if (!pathname.endsWith("/stream")) return realFetch(target, init);
    const network = new AbortController();
    init.signal.addEventListener("abort", () => network.abort());
    streams.push({ after: searchParams.get("after"), signal: init.signal, cut: () => network.abort() });
    return realFetch(target, { ...init, signal: network.signal });
  });
  return { run: await answer.submit(), url, streams, retry: failure.open };
}

test("watch asks for the explanation of a queued run only once", async (context) => {
  const app = new App(join(temporaryFolder(context), "app.db"));
  context.after(() => app.close());
  const run = await app.task(Answer, () => Promise.resolve()).submit();
  const { origin, hash } = new URL(await app.consoleUrl());
  const client = new Client(origin, { token: hash.slice("#token=".length) });
  const { mock } = context.mock.method(globalThis, "fetch");
  const count = (part: string) => mock.calls.filter((call) => (call.arguments[0] as string).includes(part)).length;
  const watching = collect(client.run(run.id).watch({ interval: 5, signal: context.signal }));
  await until(() => count("describe_run") >= 3);
  assert.equal(count("input=false"), 1);
  await run.cancel();
  assert.deepEqual([...new Set((await watching).map(({ status }) => status))], ["queued", "cancelled"]);
});

test("watch applies a reset, resumes after the last event and renews an expired token", async (context) => {
  const { run, url, streams, retry } = await startAnswer(context);
  let tokens = 0;
  const token = () => run.token({ ttl: tokens++ === 0 ? "1s" : "1h" });
  const snapshots: RunSnapshot<string>[] = [];
  const watching = (async () => {
    const watched = new Client(url).run(Answer, run.id, { token });
    for await (const snapshot of watched.watch({ interval: 20, signal: context.signal })) snapshots.push(snapshot);
  })();
  await until(() => textOf(snapshots.at(-1)) === "intro draft");
  const draft = snapshots.at(-1);

  await until(() => tokens > 1);
  retry();
  await until(() => textOf(snapshots.at(-1)) === "intro final" && snapshots.at(-1)?.status === "awaiting_signal");
  for await (const { status, progress } of run.watch()) {
    if (!status) continue;
    assert.deepEqual(progress, { percent: 50, message: "written" });
    break;
  }

  assert.equal(snapshots.at(-1)?.progress, undefined);
  const widened = new Client(url).run(run.id, { token: (await run.token()).replace("run1", "run2") });
  await assert.rejects(widened.describe(), { code: "invalid_token" });

  streams.at(-1)?.cut();
  await run.signal("finish");
  await watching;
  assert.match(streams.at(-1)?.after ?? "", /^4-/);
  const last = snapshots.at(-1);
  assert.deepEqual([textOf(last), last?.status, last?.isFinished], ["intro final end", "completed", true]);
  assert.equal(textOf(draft), "intro draft");
  assert.equal(tokens, 2);
});

test("watch stops when it is aborted or its token stays invalid", async (context) => {
  const { run, url } = await startAnswer(context);
  const controller = new AbortController();
  await assert.rejects(async () => {
    for await (const { status } of run.watch({ signal: controller.signal }))
      controller.abort(new Error(`at ${status}`));
  }, /Error: at /);
  const watch = (token: string | (() => Promise<string>)) => collect(new Client(url).run(run.id, { token }).watch());
  await assert.rejects(watch("wrong"), { code: "invalid_token" });
  await assert.rejects(
    watch(() => Promise.reject(new Error("signed out"))),
    /signed out/,
  );
  const expired = await run.token({ ttl: 1 });
  await assert.rejects(watch(expired), { code: "token_expired" });
  await assert.rejects(
    watch(() => Promise.resolve(expired)),
    { code: "token_expired" },
  );
});

function Text({ runId, options }: { runId?: string; options: UseRunOptions }) {
  const state: RunState<string> = useRun(Answer, runId, options);
  const status = `${state.status ?? "connecting"}${state.progress ? ` ${state.progress.percent}%` : ""}`;
  return createElement("p", null, state.error ? "error;" : `${status}: ${textOf(state)};`);
}

test("components share one stream in Strict Mode, and the server renders without one", async (context) => {
  const { run, url, streams, retry } = await startAnswer(context);
  let tokens = 0;
  const page = (runId?: string, token: UseRunOptions["token"] = () => (tokens++, run.token({ progress: true }))) => {
    const text = () => createElement(Text, { runId, options: { url: "/", token, interval: 20 } });
    return createElement(StrictMode, null, text(), text());
  };
  assert.equal(renderToString(page(run.id)), "<p>connecting: ;</p>".repeat(2));
  assert.deepEqual([tokens, streams.length], [0, 0]);

  const window = new Window({ url });
  Object.assign(globalThis, { window, location: window.location });
  const container = window.document.createElement("div");
  const root = createRoot(container as never);
  const shows = (text: string) => until(() => container.textContent === text.repeat(2));
  root.render(page());
  await shows("connecting: ;");
  root.render(page(run.id));
  await shows("running: intro draft;");
  root.render(page(run.id));
  retry();
  await shows("awaiting_signal 50%: intro final;");
  assert.deepEqual([tokens, streams.length], [1, 1]);

  root.render(page());
  await shows("connecting: ;");
  await until(() => streams[0]?.signal.aborted);
  root.render(page(run.id, "wrong"));
  await shows("error;");
  root.render(page(run.id, await run.token()));
  await run.signal("finish");
  await shows("completed: intro final end;");
  root.unmount();
});

test("useRun follows a failed run through its retry", async (context) => {
  const app = new App(join(temporaryFolder(context), "app.db"), { logger: { warn() {} } });
  context.after(() => app.close());
  let attempts = 0;
  const answer = app.task(Answer, (task) => {
    task.emit(["broken", "still broken", "fixed"][attempts++]!);
    assert.equal(attempts, 3);
  });
  await app.worker();
  const [url, run] = [new URL(await app.consoleUrl()).origin, await answer.submit()];
  const window = new Window({ url });
  Object.assign(globalThis, { window, location: window.location });
  const options = { url, token: await run.token(), interval: 20 };
  let state: RunState<string> | undefined;
  const root = createRoot(window.document.createElement("div") as never);
  root.render(createElement(() => ((state = useRun(Answer, run.id, options)), null)));
  await until(() => state?.isFinished && state.status === "failed");
  await run.retry();
  await until(() => state?.isFinished && textOf(state) === "still broken");
  await run.retry();
  await until(() => state?.isFinished && state.status === "completed");
  assert.equal(textOf(state), "fixed");
  root.unmount();
});
