// A wait that has lost a `Promise.race` stays open, and would take the message that a later wait is meant to get.
// It is withdrawn when that later wait opens. Every invocation decides this at the same point among the outcomes.

import { follows, type Operation, type Turn } from "./operation.js";

/** The invocation, as this class sees it. */
interface Owner {
  readonly pending: ReadonlySet<Operation>;
  drop(operation: Operation): void;
}

export class RaceLosers {
  /** The waits that have entered a race, with the turn of their latest race. */
  readonly #raced = new Map<Operation, Turn>();
  readonly #opened: Operation[] = [];

  constructor(private readonly run: Owner) {}

  noteRace(wait: Operation, turn: Turn): void {
    this.#raced.set(wait, turn);
  }

  noteOpened(wait: Operation): void {
    this.#opened.push(wait);
  }

  /** Call it whenever the handler has settled. */
  withdrawRivals(): void {
    for (const wait of this.#opened.splice(0)) {
      for (const [loser, raceTurn] of this.#raced) {
        if (!this.#mayHoldMessage(loser)) this.#raced.delete(loser);
        else if (sharesMessages(loser, wait) && follows(wait.turn, raceTurn) && isOpenToChange(loser, wait)) {
          this.#withdraw(loser);
        }
      }
    }
  }

  #mayHoldMessage(wait: Operation): boolean {
    if (wait.failure || wait.readers > 0) return false;
    return this.run.pending.has(wait) || (!wait.isRead && wait.steps[0].state !== "timed_out");
  }

  /** If the handler reads the loser later, it waits again. */
  #withdraw(loser: Operation): void {
    let repeated: Promise<unknown> | undefined;
    loser.repeat = () => (repeated ??= loser.reopen!());
    this.#raced.delete(loser);
    this.run.drop(loser);
  }
}

/** If an earlier invocation has started the new wait without withdrawing the loser, its history must stay valid. */
function isOpenToChange({ steps: [{ state }] }: Operation, wait: Operation): boolean {
  return !wait.isStarted || state === "withdrawn" || state === "timed_out";
}

function sharesMessages(first: Operation, second: Operation): boolean {
  const mailboxes = mailboxesOf(first);
  return mailboxesOf(second).some((mailbox) => mailboxes.includes(mailbox));
}

function mailboxesOf({ plan: { inbox, takes, subject = "" }, steps: [{ name }] }: Operation): string[] {
  if (!inbox) return [takes === "event" ? `${name}\0${subject}` : takes ? name : `signal ${name}`];
  return [...inbox.signals.map((one) => `signal ${one}`), ...inbox.requests.map((one) => `request ${one}`)];
}
