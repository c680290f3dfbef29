// Compares the installed AI SDK with the releases that test/typescript/ai-releases.sh covers.

import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { BadValue } from "../client/errors.js";

const NEWEST_TESTED_MINOR = "7.1";
/** Before this release, `useChat` duplicates the parts of a replayed message. */
const OLDEST_FOR_CHAT = "7.0.138";
/** Before this release, `result.text` never settles if the model's stream fails. */
export const OLDEST_FOR_STREAM_ERRORS = "6.0.200";

let installed: string | undefined;

const isBefore = (a: string, b: string) => a.localeCompare(b, "en", { numeric: true }) < 0;

export const hangsOnStreamErrors = (): boolean => !!installed && isBefore(installed, OLDEST_FOR_STREAM_ERRORS);

/** Returns an empty string if the package can't be found, as in a bundle. */
function readVersion(): string {
  for (const origin of [typeof __filename === "string" ? __filename : "/", join(process.cwd(), "index.js")]) {
    try {
      const manifest = readFileSync(createRequire(origin).resolve("ai/package.json"), "utf8");
      return (JSON.parse(manifest) as { version: string }).version;
    } catch {
      continue;
    }
  }
  return "";
}

/** Warns once in each process. */
export function checkVersion(isChat: boolean, warn: (text: string) => void): void {
  const isFirstCheck = installed === undefined;
  installed ??= readVersion();
  if (isFirstCheck && isBefore(NEWEST_TESTED_MINOR, installed.split(".", 2).join("."))) {
    const problem = `AI SDK ${installed} is newer than the tested releases, 6.0 to ${NEWEST_TESTED_MINOR}`;
    warn(`${problem}. If an agent misbehaves, upgrade flowfabric or install ai@${NEWEST_TESTED_MINOR}.`);
  }
  if (isChat && installed && isBefore(installed, OLDEST_FOR_CHAT)) {
    const problem = `"chat" needs AI SDK ${OLDEST_FOR_CHAT} or later, but ${installed} is installed`;
    throw new BadValue("stream", problem, "upgrade it, or use stream: true with useRun");
  }
}
