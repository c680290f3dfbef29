// Everything that depends on the operating system.

import { existsSync, readFileSync, statSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";

export const PLATFORM_PACKAGE = `@flowfabric/${process.platform}-${process.arch}`;

/** The program that was named, the one in this platform's package, or the one in PATH. */
export function serverCommand(): [string, ...string[]] {
  if (process.env.FLOWFABRIC_SERVER) return [process.env.FLOWFABRIC_SERVER];
  // A bundler moves this file or leaves __filename undefined, so the project's directory is searched too.
  for (const origin of [typeof __filename === "string" ? __filename : "/", join(process.cwd(), "index.js")]) {
    try {
      const sdk = findSdk(origin);
      if (process.platform === "win32") return [createRequire(sdk).resolve(`${PLATFORM_PACKAGE}/ff-server.exe`)];
      const ff = createRequire(sdk).resolve(`${PLATFORM_PACKAGE}/ff`);
      return existsSync(`${ff}-server`) ? [`${ff}-server`] : [ff, "ff-server"]; // a static ff contains the server
    } catch {
      continue;
    }
  }
  return ["ff-server"];
}

/** A standalone build of Next.js has the SDK in its bundle, and only the platform's package in node_modules. */
function findSdk(origin: string): string {
  try {
    return createRequire(origin).resolve("flowfabric/package.json");
  } catch {
    return origin;
  }
}

/** Lets a server on the same machine notice that this process has died. */
export function processIdentity(isEmbedded: boolean): { machine?: string; process_start?: string } {
  if (process.platform !== "linux") return isEmbedded ? { machine: "embedded" } : {};
  try {
    const boot = readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
    const afterName = readFileSync("/proc/self/stat", "utf8").split(") ").at(-1);
    return { machine: `${boot}/${statSync("/proc/self/ns/pid").ino}`, process_start: afterName?.split(" ")[19] };
  } catch {
    return {};
  }
}
