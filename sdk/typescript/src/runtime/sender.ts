import type { AsyncResource } from "node:async_hooks";
import { Batcher } from "../client/batcher.js";
import { backoffMs, pause } from "../client/connection.js";
import { FlowFabricError } from "../client/errors.js";
import type { Command, Invocation } from "./invocation.js";
import { type Call, type ClaimedRun, type CommandResult, PROTOCOL } from "./protocol.js";
import { setImmediate } from "./timers.js";

export type Claim = { fields: object; accept(runs: ClaimedRun[], isCancelled?: boolean): void };

const MAX_LOST_LEASES = 10_000;
const LEASE_LOST: CommandResult = { error: { code: "lease_lost", message: "the lease is lost" } };

const outlivesLease = ({ body }: Command) =>
  body.startsWith('{"type":"settle"') || (body.startsWith('{"type":"save_step"') && "late" in JSON.parse(body));

interface SenderHost {
  readonly call: Call;
  readonly context: AsyncResource;
  freeSlots(runs: Invocation[]): Claim | undefined;
  forget(run: Invocation): void;
}

/** Sends the commands of all runs. A batch waits for the runs that are ready to advance, so that they can join it. */
export class Sender extends Batcher<Command> {
  readonly #lostLeases = new Set<string>();
  /** Commands with a retryable error wait here, so that an unavailable shard doesn't delay other runs. */
  readonly retries = new Batcher<Command>(
    (flush) => void pause(backoffMs(0)).then(flush),
    (batch) => this.#retry(batch),
  );
  /** The last command of each lease in `retries`. The lease's later commands must follow it. */
  readonly #lastRetries = new Map<string, Command>();
  readonly #postponed = new WeakSet<Command>();

  constructor(private readonly host: SenderHost) {
    const defer = (flush: () => void) => host.context.runInAsyncScope(setImmediate, null, flush);
    super(defer, async (batch) => {
      const ending = batch.map(({ ends }) => ends).filter((run) => run !== undefined);
      await this.#sendBatch(batch, ending.length > 0 ? host.freeSlots(ending) : undefined);
      for (const command of batch) if (command.ends && !this.#postponed.has(command)) host.forget(command.ends);
    });
  }

  #postpone(command: Command): void {
    this.#lastRetries.set(command.lease, command);
    this.#postponed.add(command);
    this.retries.add(command);
  }

  async #retry(batch: Command[]): Promise<void> {
    await this.#sendBatch(batch, undefined, 1);
    for (const command of batch) {
      if (this.#lastRetries.get(command.lease) === command) this.#lastRetries.delete(command.lease);
      if (command.ends) this.host.forget(command.ends);
    }
  }

  async #sendBatch(batch: Command[], claim?: Claim, failures = 0): Promise<void> {
    if (failures === 0 && this.#lastRetries.size > 0) {
      for (const command of batch) if (this.#lastRetries.has(command.lease)) this.#postpone(command);
      batch = batch.filter(({ lease }) => !this.#lastRetries.has(lease));
    }
    if (this.#lostLeases.size > 0) batch = this.#dropLost(batch);
    if (batch.length === 0) return claim?.accept([]);
    const commands = `[${batch.map(({ body }) => body).join()}]`;
    let response: { results: CommandResult[]; runs?: ClaimedRun[] };
    try {
      response = await this.host.call("commands", { protocol: PROTOCOL, claim: claim?.fields }, undefined, commands);
    } catch (error) {
      claim?.accept([]);
      if (!(error instanceof FlowFabricError)) return; // the worker has stopped
      if (!claim && batch.length === 1) return batch[0]?.resolve({ error });
      // One command can make the server or a proxy reject the whole request, so find it.
      const middle = batch.length >> 1;
      for (const half of [batch.slice(0, middle), batch.slice(middle)])
        if (half[0]) await this.#sendBatch(half, undefined, failures);
      return;
    }
    const again = batch.filter((command, index) => {
      const result = response.results[index] ?? {};
      if (result.error?.code === "lease_lost") this.#noteLost(command.lease);
      if (!result.error?.retryable) command.resolve(result);
      return result.error?.retryable;
    });
    claim?.accept(response.runs ?? []);
    if (failures === 0) for (const command of again) this.#postpone(command);
    else if (again.length > 0)
      await pause(backoffMs(failures)).then(() => this.#sendBatch(again, undefined, failures + 1));
  }

  #noteLost(lease: string): void {
    if (this.#lostLeases.add(lease).size <= MAX_LOST_LEASES) return;
    const [oldest] = this.#lostLeases;
    this.#lostLeases.delete(oldest!);
  }

  /** A lease that was reported lost can still be live. Its queued commands must not overtake the rejected one. */
  #dropLost(batch: Command[]): Command[] {
    return batch.filter((command) => {
      const isDropped = this.#lostLeases.has(command.lease) && !outlivesLease(command);
      if (isDropped) command.resolve(LEASE_LOST);
      return !isDropped;
    });
  }
}
