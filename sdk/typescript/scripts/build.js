// Builds dist/cjs, which Node loads for both `import` and `require`, and dist/esm for bundlers and browsers.
// Node uses one copy, so that `instanceof` and the current task work in programs that mix the two module systems.
// It checks no types. `tsc` does that, for the source and the tests together.

import { rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";

const ts = createRequire(import.meta.url)("typescript");
const { fileNames, options } = ts.getParsedCommandLineOfConfigFile("tsconfig.build.json", { noCheck: true }, ts.sys);

function emit(overrides) {
  const { diagnostics } = ts.createProgram(fileNames, { ...options, ...overrides }).emit();
  if (diagnostics.length > 0) throw new Error(ts.formatDiagnostics(diagnostics, ts.createCompilerHost(options)));
}

rmSync("dist", { recursive: true, force: true });
emit();
emit({ module: ts.ModuleKind.ES2022, declaration: false, outDir: "dist/esm", types: [], noLib: true, lib: undefined });
writeFileSync("dist/cjs/package.json", '{ "type": "commonjs" }\n');
