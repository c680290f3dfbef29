// The program of the heartbeat thread. scripts/build.js bundles it into a string, so that it still works after an
// application's bundler has moved or rewritten the SDK's files.

import { write } from "node:fs";
import { parentPort } from "node:worker_threads";
import { Pulse } from "../health.js";
import { STATE_DESCRIPTOR } from "../probes.js";
import { clock } from "../running-steps.js";
import { CHECK_MS, FreezeDetector } from "./freeze-detector.js";
import { joinProbeServer } from "./probe-server.js";
import { Renewer } from "./renewer.js";
import type { Message, Notify, Update, WorkerTerms } from "./state.js";

/** Writes each new state for the supervisor. Returns the function that stops. */
function reportStates(readState: () => string): () => void {
  let last: string | undefined;
  const reporter = setInterval(() => {
    const current = readState();
    if (current !== last) write(STATE_DESCRIPTOR, `${(last = current)}\n`, () => undefined);
  }, CHECK_MS);
  return () => clearInterval(reporter);
}

function serveWorker(terms: WorkerTerms) {
  const notify: Notify = (...notice) => parentPort!.postMessage([terms.worker, ...notice]);
  const pulse = new Pulse(terms.pulse);
  const renewer = new Renewer(terms, pulse, notify);
  const detector = new FreezeDetector(terms, pulse, renewer, notify);
  let registeredAt = 0;
  let stopProbes: (() => void) | undefined;

  function probeState(): string {
    if (renewer.state.isDraining) return "draining";
    if (detector.isFrozen) return "frozen";
    if (renewer.denials) return "unauthorized";
    if (!registeredAt) return "starting";
    return clock() - Math.max(registeredAt, renewer.contactAt) > terms.leaseMs ? "server" : "ready";
  }

  return {
    update({ page, health, reportsStates, isRegistered, ...state }: Update): void {
      if (page) renewer.pages.push(page);
      if (health) stopProbes = joinProbeServer(health, probeState, (problem) => notify(problem, "listening"));
      if (reportsStates) stopProbes = reportStates(probeState);
      if (isRegistered) registeredAt = clock();
      Object.assign(renewer.state, state);
    },
    stop(): void {
      renewer.stop();
      detector.stop();
      stopProbes?.();
    },
  };
}

const workers = new Map<string, ReturnType<typeof serveWorker>>();
parentPort!.on("message", ({ worker, start, update }: Message) => {
  if (start) return void workers.set(worker, serveWorker(start));
  if (update) return workers.get(worker)?.update(update);
  workers.get(worker)?.stop();
  workers.delete(worker);
});
