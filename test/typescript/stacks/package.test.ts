// The manifest and the declarations of the packed package.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { test } from "node:test";
import { newFolder } from "./processes.js";

const PACKAGE = resolve("node_modules/flowfabric");
const manifest = JSON.parse(readFileSync(join(PACKAGE, "package.json"), "utf8"));
const entryPoints = Object.keys(manifest.exports)
  .filter((path) => path !== "./package.json")
  .map((path) => join("flowfabric", path));

function check(tool: string, ...words: string[]): void {
  const { status, stdout, stderr } = spawnSync(resolve("node_modules/.bin", tool), words, { encoding: "utf8" });
  assert.equal(status, 0, stdout + stderr);
}

function compile(modules: string[], files: string[], options: object): void {
  assert.ok(modules.length > 0);
  const folder = newFolder();
  const imports = modules.map((name, index) => `export * as module${index} from "${name}";\n`).join("");
  for (const file of files) writeFileSync(join(folder, file), imports);
  const compilerOptions = { strict: true, noEmit: true, target: "es2022", skipDefaultLibCheck: true, ...options };
  writeFileSync(join(folder, "tsconfig.json"), JSON.stringify({ compilerOptions, files }));
  check("tsc", "--project", folder);
}

test("the package has no runtime dependencies and no install scripts", () => {
  assert.deepEqual([manifest.dependencies, manifest.scripts], [undefined, undefined]);
  for (const peer of Object.keys(manifest.peerDependencies)) assert.ok(manifest.peerDependenciesMeta[peer].optional);
});

test("publint has no warnings", () => check("publint", "run", "--strict", "--pack", "false", PACKAGE));

test("the types are right in every resolution mode", () =>
  check("attw", "--no-definitely-typed", resolve("flowfabric.tgz")));

test("the declarations compile for Node without skipLibCheck", () => {
  compile(entryPoints, ["imports.mts", "requires.cts"], { module: "nodenext", lib: ["es2025"], types: ["node"] });
});

test("the client's declarations compile for a browser without skipLibCheck", () => {
  const options = { module: "esnext", moduleResolution: "bundler", lib: ["es2022", "dom"], types: [] };
  compile(
    entryPoints.filter((name) => /\/(client|react|chat)$/.test(name)),
    ["page.ts"],
    options,
  );
});
