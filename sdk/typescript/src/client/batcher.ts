const MAX_ITEMS = 1000;
const MAX_CHARACTERS = 2 << 20;

/** Sends items in order, one request at a time. The items that arrive in the meantime share the next commit. */
export class Batcher<Item extends { body: string }> {
  /** The items that have not been sent yet. */
  readonly queue: Item[] = [];
  isBusy = false;

  /** `defer` calls its argument once the items that belong together have been added. `send` must not reject. */
  constructor(
    private readonly defer: (flush: () => void) => void,
    private readonly send: (batch: Item[]) => Promise<void>,
  ) {}

  add(item: Item): void {
    this.queue.push(item);
    if (!this.isBusy) this.#schedule();
  }

  #schedule(): void {
    this.isBusy = this.queue.length > 0;
    const { defer } = this; // a browser rejects its own functions if they are called as methods
    if (this.isBusy) defer(() => void this.send(this.#takeBatch()).then(() => this.#schedule()));
  }

  #takeBatch(): Item[] {
    let size = 0;
    const end = this.queue.findIndex(({ body }, index) => (size += body.length) > MAX_CHARACTERS || index >= MAX_ITEMS);
    return this.queue.splice(0, end < 0 ? MAX_ITEMS : Math.max(end, 1));
  }
}
