/** The order of a worker's queues in its claims. The server serves the first queues first. */

/** A queue that returns a run moves to the end, so busy queues take turns however many others are idle. */
export class QueueOrder {
  readonly #byTurn = new Set<string>();

  /** `queues` can grow from one claim to the next, because an app may define tasks while its worker runs. */
  forNextClaim(queues: ReadonlySet<string>): string[] {
    for (const queue of queues) this.#byTurn.add(queue);
    return [...this.#byTurn].filter((queue) => queues.has(queue));
  }

  noteServed(queue: string): void {
    if (this.#byTurn.delete(queue)) this.#byTurn.add(queue);
  }
}
