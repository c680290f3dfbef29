// Notices changes to the program's source files, for `--reload`. It polls, because file system events are missing on
// many container mounts. A file's time is compared only with its earlier time, because the clocks may differ.

import { readdirSync, statSync } from "node:fs";
import { createRequire } from "node:module";
import { isAbsolute, join, resolve, sep } from "node:path";
import { fileURLToPath } from "node:url";

const SDK_FOLDER = resolve(__dirname, "..") + sep;
const MAX_FOLDERS = 2000;

/** Maps each watched file to its modification time. */
export class Sources extends Map<string, number> {
  /** Returns a file that has changed. */
  findChange(): string | undefined {
    for (const [file, modified] of this) if (modifiedAt(file) !== modified) return file;
    return undefined;
  }

  /** Watches the folder's source files and subfolders, for when it isn't known which files the program needs. */
  addFolder(root: string): void {
    const folders = [root];
    for (let index = 0; index < Math.min(folders.length, MAX_FOLDERS); index++) {
      for (const entry of entriesOf(folders[index]!)) {
        const path = join(folders[index]!, entry.name);
        if (entry.name === "node_modules" || entry.name.startsWith(".")) continue;
        if (entry.isDirectory()) folders.push(path);
        else if (/\.[cm]?[jt]sx?$|^(package|tsconfig)\.json$/.test(entry.name)) this.add(path);
      }
    }
  }

  add(file: string, modified = modifiedAt(file)): void {
    if (!this.has(file)) this.set(file, modified);
  }
}

/** Calls `report` for each of the program's own files that this process loads. Returns false if it can't. */
export function reportLoadedFiles(report: (file: string, modified: number) => void): boolean {
  const seen = new Set<string>();
  const note = (location: string) => {
    const file = location.startsWith("file:") ? fileURLToPath(location) : location;
    if (!isAbsolute(file) || seen.has(file) || file.startsWith(SDK_FOLDER)) return;
    seen.add(file);
    if (!file.includes(`${sep}node_modules${sep}`)) report(file, modifiedAt(file));
  };
  const load = createRequire(__filename);
  try {
    // Only the inspector sees ES modules and CommonJS modules alike. This session opens no port.
    const session = new (load("node:inspector") as typeof import("node:inspector")).Session();
    session.connect();
    session.on("Debugger.scriptParsed", ({ params }) => note(params.url));
    session.post("Debugger.enable");
    session.post("Debugger.setSkipAllPauses", { skip: true });
  } catch {
    return false;
  }
  setInterval(() => Object.keys(load.cache).forEach(note), 1000).unref(); // JSON files are not scripts
  return !process.versions.bun && !process.versions.deno;
}

function modifiedAt(file: string): number {
  try {
    return statSync(file).mtimeMs;
  } catch {
    return 0;
  }
}

function entriesOf(folder: string) {
  try {
    return readdirSync(folder, { withFileTypes: true });
  } catch {
    return [];
  }
}
