import type { App } from "./app.js";
import type { Client } from "./client/client.js";
import type { Transport } from "./client/connection.js";
import { checkCount, type Duration, milliseconds } from "./client/values.js";
import { Server } from "./server.js";
import { NO_ISOLATION, type Worker, type WorkerOptions } from "./worker.js";

const RETENTION_MS = String(100 * 366 * 86_400_000);
const HANDLER_WAIT_MS = 30_000;

const openTests = new Set<TestApp>();

/** Options of `TestApp.start`. */
export interface TestAppOptions extends WorkerOptions {
  /** The initial time of the test clock. */
  now?: Date;
  /** Other clients and apps that use the test's store too, such as the client of your web handlers. */
  clients?: readonly Client[];
}

/** An in-memory store with a worker, and a clock that your test controls. */
export class TestApp {
  #worker?: Worker;

  private constructor(
    private readonly app: App,
    private readonly server: Server,
    private readonly originals: Map<Client, Transport>,
  ) {}

  /** Makes the app use a new store until `close`, and starts a worker. */
  static async start(app: App, options: TestAppOptions = {}): Promise<TestApp> {
    const { now, clients = [], ...workerOptions } = options;
    const clock = String(checkCount(now?.getTime() ?? 1, "now", 1, Number.MAX_SAFE_INTEGER));
    const settings = { FF_TEST_CLOCK: clock, FF_DEV_MODE: "1", FF_RETENTION_MS: RETENTION_MS };
    const originals = new Map([app, ...clients].map((client) => [client, client.connection.transport]));
    const test = new TestApp(app, new Server("memory:", undefined, settings), originals);
    for (const client of originals.keys()) client.connection.transport = test.server;
    openTests.add(test);
    const fail = (error: unknown) => test.close().then(() => Promise.reject(error));
    test.#worker = await app.worker({ handleSignals: false, ...workerOptions, [NO_ISOLATION]: true }).catch(fail);
    return test;
  }

  /** Returns the time of the test clock. */
  async now(): Promise<Date> {
    return new Date((await this.app.connection.post<{ now_ms: number }>("/v1/ops/server_time_ms", {})).now_ms);
  }

  /** Moves the clock by a duration or to a date, and resolves once everything that became due on the way has run. */
  async advance(until: Duration | Date = 0): Promise<void> {
    await this.app.registered;
    const now = (await this.now()).getTime();
    const to = now + milliseconds(until instanceof Date ? until.getTime() - now : until, "until");
    const fields = { to, has_wait_ms: true, wait_ms: HANDLER_WAIT_MS };
    await this.app.connection.post("/v1/ops/advance_clock", fields, { waitMs: 3_600_000 });
  }

  /** Stops the worker, discards the store and reconnects the app to its own store. */
  async close(): Promise<void> {
    await this.#worker?.stop({ grace: 0 });
    this.server.close();
    openTests.delete(this);
    for (const [client, original] of this.originals) {
      const { connection } = client;
      for (const { originals } of openTests) if (originals.get(client) === this.server) originals.set(client, original);
      if (connection.transport === this.server) connection.transport = original;
    }
  }
}
