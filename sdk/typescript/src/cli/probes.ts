// The probes of `flowfabric work`, which combine the states of its worker processes.

import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { createProbeServer, type HealthAddress, listenError, STATE_DESCRIPTOR } from "../runtime/probes.js";

/** One ready process is enough, so that recycling another doesn't make the command unready. */
const PRECEDENCE = ["frozen", "ready", "unauthorized", "server"];
/** A replacement starts between two probes, so without this delay a rollout would accept code that keeps crashing. */
const UNREADY_AFTER_CRASH_MS = 30_000;

export class SupervisorProbes {
  isDraining = false;
  readonly #states = new Map<ChildProcess, string>();
  #unreadyUntil = 0;

  async listen(address: HealthAddress): Promise<void> {
    const server = createProbeServer(() => this.#state());
    server.unref().on("connection", (socket) => socket.unref());
    await once(server.listen(address), "listening").catch((error: Error) => {
      throw listenError(error.message);
    });
  }

  watch(child: ChildProcess): void {
    const input = child.stdio[STATE_DESCRIPTOR] as Readable;
    createInterface({ input }).on("line", (state) => this.#states.set(child, state));
    child.on("exit", () => {
      input.destroy();
      this.#states.delete(child);
    });
  }

  noteCrash(): void {
    this.#unreadyUntil = performance.now() + UNREADY_AFTER_CRASH_MS;
  }

  #state(): string {
    if (this.isDraining) return "draining";
    const states = new Set(this.#states.values());
    if (performance.now() < this.#unreadyUntil) states.delete("ready");
    return PRECEDENCE.find((state) => states.has(state)) ?? "starting";
  }
}
