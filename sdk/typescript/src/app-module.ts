// Finds and imports the module that exports the user's App, for `flowfabric work` and for isolated processes.

import { existsSync, statSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join, resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { BadValue } from "./client/errors.js";

/** Without an `exportName`, the App is the export `app` or the default export. `name` has both parts. */
export type AppModule = { name: string; file: string; exportName?: string };

/** An App may come from another copy of the SDK, so it is recognized by its shape. */
type LoadedApp = { worker(options?: object): Promise<unknown> };

/** Options that name this process's own program or a port, or that turn Node into a test runner or a watcher. */
const OWN_OPTION = /^(-e|-p|-pe|--eval|--print|--input-type|--inspect.*?|--debug-port|--test.*?|--watch.*?)(=|$)/;

/** `name` is a path or a file URL, optionally followed by `:EXPORT`. */
export function findModule(name: string): AppModule {
  const [, location = "", exportName] = /^(.*?)(?::([A-Za-z_$][\w$]*))?$/s.exec(name) ?? [];
  const file = location.startsWith("file:") ? fileURLToPath(location) : resolve(location);
  if (existsSync(file) && statSync(file).isFile()) {
    return { name: exportName ? `${file}:${exportName}` : file, file, exportName };
  }
  throw new BadValue("module", `${file} is not a file`, "name the file that exports your App, such as src/tasks.ts");
}

/** The options with which a new process of this runtime can import the module. */
export function runtimeOptions({ file }: AppModule): string[] {
  const options = process.execArgv.filter((word, index, all) => {
    const isOwnValue = OWN_OPTION.test(all[index - 1] ?? "") && !word.startsWith("-");
    return !OWN_OPTION.test(word) && !isOwnValue;
  });
  const hasLoader = /\b(tsx|ts-node|swc-node)\b/.test(`${options.join(" ")} ${process.env.NODE_OPTIONS}`);
  if (!/\.([cm]?ts|[jt]sx)$/.test(file) || hasLoader || process.versions.bun || process.versions.deno) return options;
  // Node's own support has no enums or path aliases, and doesn't map an import of "./a.js" to a.ts.
  const tsx = resolveFrom([file, join(process.cwd(), "index.js")], "tsx");
  return tsx ? [...options, "--import", pathToFileURL(tsx).href] : options;
}

/** A bundler moves this file, so the program is taken from the package that the module would import. */
export function isolatedProgram({ file }: AppModule): string {
  const origins = [file, typeof __filename === "string" ? __filename : "/", join(process.cwd(), "index.js")];
  const manifest = resolveFrom(origins, "flowfabric/package.json");
  if (manifest) return join(dirname(manifest), "dist/cjs/isolation/main.js");
  throw new BadValue("module", `the flowfabric package is not installed for ${file}`, "run `npm install flowfabric`");
}

/** Returns the file that `require(name)` would load in the first of the `origins` that can. */
function resolveFrom(origins: string[], name: string): string | undefined {
  for (const origin of origins) {
    try {
      return createRequire(origin).resolve(name);
    } catch {
      continue;
    }
  }
  return undefined;
}

export async function importApp({ file, exportName }: AppModule): Promise<LoadedApp> {
  // The CommonJS build would compile a literal import() to require(), which can't load top-level await.
  // eslint-disable-next-line @typescript-eslint/no-implied-eval
  const importModule = new Function("url", "return import(url)") as (url: string) => Promise<{ default?: object }>;
  const namespace = await importModule(pathToFileURL(file).href);
  // The exports of a CommonJS module are the fields of its default export.
  const exported: Record<string, unknown> = { ...namespace, ...(isApp(namespace.default) ? {} : namespace.default) };
  const app = exportName ? exported[exportName] : [exported.app, exported.default].find(isApp);
  if (isApp(app)) return app;
  const others = Object.keys(exported).flatMap((name) => (isApp(exported[name]) ? `${file}:${name}` : []));
  const advice = others[0] ? `use ${others.join(" or ")}` : 'add a line such as export const app = new App("jobs.db")';
  throw new BadValue("module", `${file} exports no App named "${exportName ?? "app"}"`, advice);
}

function isApp(value: unknown): value is LoadedApp {
  return typeof (value as Partial<LoadedApp> | undefined)?.worker === "function";
}
