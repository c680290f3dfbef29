// What the heartbeat thread knows about a worker, and the messages that change it.

import type { Address } from "../../socket.js";
import type { HealthAddress } from "../probes.js";

export interface WorkerTerms {
  worker: string;
  leaseMs: number;
  /** The memory of the worker's `Pulse`. */
  pulse: Int32Array;
  isSupervised: boolean;
}

export interface WorkerState {
  address?: Address;
  leases?: string[];
  claims?: string[];
  /** The pids of the isolated processes. */
  processes?: number[];
  isDraining?: boolean;
}

export interface Update extends WorkerState {
  /** A new page of `RunningSteps`. */
  page?: SharedArrayBuffer;
  health?: HealthAddress;
  reportsStates?: boolean;
  isRegistered?: boolean;
}

/** A message with neither `start` nor `update` stops the worker's heartbeats. */
export type Message = { worker: string; start?: WorkerTerms; update?: Update };

/** Emits an event on the worker's `Heartbeat`. */
export type Notify = (message: string | undefined, event?: "listening") => void;
