// `task.race`, which knows its contenders, unlike a `Promise.race`.

import type { Invocation } from "./invocation.js";
import { TaskPromise } from "./task-promise.js";

export function race<T extends readonly unknown[]>(run: Invocation, contenders: T): Promise<Awaited<T[number]>> {
  const direct = contenders.filter((one) => one instanceof TaskPromise);
  const branches = contenders.filter((one) => one instanceof Promise && !(one instanceof TaskPromise));
  let unfinished = branches.length;
  const noteFinished = () => void unfinished--;
  const winner = Promise.race(contenders);
  for (const branch of branches as Promise<unknown>[]) branch.then(noteFinished, noteFinished);
  for (const promise of direct) promise.isRaced = false; // a direct winner need not stand for unknown losers
  return winner.finally(() => {
    for (const { operation } of direct) {
      operation?.owner.abandon(operation, new DOMException("it lost a race", "AbortError"));
    }
    if (unfinished > 0) run.noteLosingBranch();
  });
}
