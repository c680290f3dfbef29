import { hasCode } from "./errors.js";

/** A token from `run.token()`, or a function that fetches one. The function is called again when the token expires. */
export type TokenSource = string | ((runId: string) => string | Promise<string>);

/** Caches a run's token, so that concurrent requests fetch and renew it once. */
export class RunToken {
  #current?: Promise<string>;

  constructor(
    private readonly source: TokenSource,
    private readonly runId: string,
  ) {}

  get(): Promise<string> {
    const { source } = this;
    if (typeof source === "string") return Promise.resolve(source);
    return (this.#current ??= (async () => source(this.runId))().catch((error: unknown) => {
      this.#current = undefined;
      throw error;
    }));
  }

  canRenewAfter(error: unknown): boolean {
    return typeof this.source === "function" && hasCode(error, "token_expired");
  }

  /** Repeats the request once with a new token if the current one has expired. */
  async renewing<T>(request: () => Promise<T>): Promise<T> {
    const used = this.get();
    try {
      await used;
      return await request();
    } catch (error) {
      if (!this.canRenewAfter(error)) throw error;
      if (this.#current === used) this.#current = undefined;
      return request();
    }
  }
}
