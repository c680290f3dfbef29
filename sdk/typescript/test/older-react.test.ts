// A project with React 17 can install the SDK. Only flowfabric/react needs a later version.

import assert from "node:assert/strict";
import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { temporaryFolder } from "./helpers.js";

const load = createRequire(import.meta.url);

test("no peer dependency restricts a version, because npm enforces even an optional peer", () => {
  const { peerDependencies } = load("flowfabric/package.json") as { peerDependencies: Record<string, string> };
  assert.deepEqual(new Set(Object.values(peerDependencies)), new Set(["*"]));
});

test("flowfabric/react names the version of React that it needs", (context) => {
  const folder = temporaryFolder(context);
  cpSync(dirname(load.resolve("flowfabric/react")), folder, { recursive: true });
  mkdirSync(join(folder, "node_modules"));
  writeFileSync(join(folder, "node_modules/react.js"), 'exports.version = "17.0.2";');
  assert.throws(() => load(join(folder, "react.js")), /needs React 18 or later, but found 17\.0\.2/);
});
