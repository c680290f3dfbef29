// Kills an isolated process together with the processes that it has started.

import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";

type Entry = { pid: number; parent: number; group: number };

/** The process must lead its own process group. It may be the calling process, and it may have just exited. */
export function killTree(pid: number): void {
  if (process.platform === "win32") {
    spawnSync("taskkill", ["/F", "/T", "/PID", String(pid)], { stdio: "ignore", windowsHide: true });
    return sendSignal(pid, "SIGKILL");
  }
  // The process isn't paused first, because its watchdog must be able to finish the job if the caller dies now.
  // A subprocess can have a group of its own, as the browsers that Playwright starts do.
  for (const group of descendantGroups(pid)) if (group !== pid && group > 1) sendSignal(-group, "SIGKILL");
  sendSignal(-pid, "SIGKILL");
}

function sendSignal(target: number, signal: NodeJS.Signals): void {
  try {
    process.kill(target, signal);
  } catch {
    // The process has already exited.
  }
}

function descendantGroups(group: number): Set<number> {
  const entries = listProcesses();
  const found = new Set(entries.filter((entry) => entry.group === group));
  for (const member of found) {
    for (const entry of entries) if (entry.parent === member.pid) found.add(entry);
  }
  return new Set([...found].map((entry) => entry.group));
}

function listProcesses(): Entry[] {
  const rows = process.platform === "linux" ? readProcFolder() : readPsOutput();
  return rows.map(([pid, parent, group]) => ({ pid: Number(pid), parent: Number(parent), group: Number(group) }));
}

function readProcFolder(): string[][] {
  const unlessGone = <T>(read: () => T[]) => {
    try {
      return read();
    } catch {
      return [];
    }
  };
  const readRow = (pid: string) => {
    const afterName = readFileSync(`/proc/${pid}/stat`, "latin1").split(") ").at(-1)!;
    return [[pid, ...afterName.split(" ").slice(1, 3)]];
  };
  const pids = unlessGone(() => readdirSync("/proc")).filter((name) => /^\d+$/.test(name));
  return pids.flatMap((pid) => unlessGone(() => readRow(pid)));
}

function readPsOutput(): string[][] {
  const { stdout } = spawnSync("/bin/ps", ["-axo", "pid=,ppid=,pgid="], { encoding: "utf8" });
  return (stdout ?? "").split("\n").map((line) => line.trim().split(/\s+/));
}
