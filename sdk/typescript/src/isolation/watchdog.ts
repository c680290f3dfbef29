// Ends an isolated process whose worker has died or whose timeout has passed. It is a thread, because the task's code
// may block the event loop. Its `workerData` is the worker's pid.

import { parentPort, workerData } from "node:worker_threads";
import { isOverdue, readRunningSteps } from "../runtime/running-steps.js";
import { killTree } from "./process-tree.js";

/** The worker enforces timeouts itself, unless it is blocked or can't reach the server. */
const OVERDUE_MS = 1000;
const CHECK_MS = 200;

const pages: SharedArrayBuffer[] = [];
parentPort!.on("message", (page: SharedArrayBuffer) => pages.push(page));
setInterval(() => {
  const hasOverdueStep = readRunningSteps(pages).some((step) => isOverdue(step, OVERDUE_MS));
  if (process.ppid !== workerData || hasOverdueStep) killTree(process.pid);
}, CHECK_MS);
