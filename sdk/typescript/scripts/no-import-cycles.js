// An ESLint rule that rejects import cycles. Unlike import/no-cycle, it counts imports of types too.

import { existsSync, readFileSync } from "node:fs";
import { dirname, relative, resolve } from "node:path";
import ts from "typescript";

function importsOf(file, text = readFileSync(file, "utf8")) {
  return ts
    .preProcessFile(text)
    .importedFiles.filter(({ fileName }) => fileName.startsWith("."))
    .map(({ fileName, pos }) => ({ target: resolve(dirname(file), fileName.replace(/\.js$/, ".ts")), pos }))
    .filter(({ target }) => existsSync(target));
}

/** Returns a chain of imports from `file` to `goal`, if there is one. */
function findChain(file, goal, visited) {
  if (file === goal) return [file];
  if (visited.has(file)) return undefined;
  visited.add(file);
  for (const { target } of importsOf(file)) {
    const chain = findChain(target, goal, visited);
    if (chain) return [file, ...chain];
  }
}

export default {
  meta: { type: "problem", schema: [] },
  create: (context) => ({
    Program() {
      const { filename, sourceCode, cwd } = context;
      const visited = new Set();
      for (const { target, pos } of importsOf(filename, sourceCode.text)) {
        const chain = findChain(target, filename, visited)?.map((file) => relative(cwd, file));
        if (chain)
          context.report({
            loc: sourceCode.getLocFromIndex(pos),
            message: `Import cycle through ${chain.join(" -> ")}`,
          });
      }
    },
  }),
};
