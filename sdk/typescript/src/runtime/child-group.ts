// The children of `task.all`. Their keys are the indexes of the list with which they started. If a replay has another
// list, its items are matched to the started children by input.

import { createHash } from "node:crypto";
import { inValue } from "../client/encrypted-parts.js";
import { BadValue } from "../client/errors.js";
import { stringifyJson } from "../client/json.js";
import { decode } from "../client/values.js";
import { type ChildRequest, startChild } from "./children.js";
import { failRuns } from "./ending.js";
import { type SavedStep, sha256, stepId } from "./history.js";
import { differOnlyInShape, fieldsOfInput } from "./input-fields.js";
import { type Invocation, RELEASE_DELAY_MS } from "./invocation.js";
import type { Operation } from "./operation.js";
import { readValue, type WireChild } from "./protocol.js";

/** The digest that the server reports after a retry that is meant to change the inputs. */
const MAY_CHANGE = "may change:";

/** `isCleared` means that a retry has cleared the child's step, and that starting it again resumes the child. */
type StartedChild = WireChild & { index: number; isCleared: boolean };

export class ChildGroup {
  /** The keys that the operation is opened with. */
  readonly keys: string[];
  readonly #digest: string;
  /** The digests of the children that the history has, by index. */
  readonly #saved = new Map<number, string | undefined>();
  readonly #needsMatching: boolean;
  /** The length of the list with which the group started, or 0 if that is unknown. */
  #originalSize = 0;
  #digestToSend: string;
  /** The key of each item. */
  #itemKeys: string[];
  #requests: Map<string, ChildRequest>;
  readonly #omitted = new Set<string>();

  /** `fieldsOf` returns the fields of `start_child` for a child that the list omits. */
  constructor(
    private readonly run: Invocation,
    private readonly group: { name: string; scope: string; concurrency: number },
    private readonly items: ChildRequest[],
    private readonly fieldsOf: (child: WireChild) => object,
  ) {
    this.#itemKeys = items.map((_, index) => this.#keyOf(index));
    this.#requests = new Map(items.map((item, index) => [this.#itemKeys[index]!, item]));
    this.#digest = this.#digestToSend = digestOf(run, items);
    this.#findSavedChildren();
    const digests = [...this.#saved.values()];
    const mayHaveCleared = !!run.claim.retried && this.#saved.size < Math.max(items.length, 1);
    this.#needsMatching =
      !digests.includes(MAY_CHANGE) && (mayHaveCleared || digests.some((one) => one !== this.#digest));
    this.keys = this.#needsMatching ? [this.#keyOf(0)] : this.#itemKeys;
  }

  /** Call it once the operation is open. */
  attach(operation: Operation): void {
    if (!this.#needsMatching) return;
    const fail = (error: unknown) => failRuns(this.run, error as BadValue);
    this.run.pauseUntil(this.#match(operation).catch(fail));
  }

  start(step: SavedStep): Promise<unknown> {
    const [own, json] = this.#requests.get(step.key)!;
    const { size } = this.#requests;
    const group_size = this.group.concurrency < size ? size : undefined;
    const fields = { ...own, inputs_digest: this.#digestToSend, group_size, reopens: true };
    if (!this.#omitted.has(step.key)) return startChild(this.run, step, [fields, json]);
    return this.run.request("start_child", step, { ...fields, compare_input: "same" }, json);
  }

  /** Returns the steps of the items in the list's order, and the steps of the children that the list omits. */
  split(steps: SavedStep[]): [listed: SavedStep[], omitted: SavedStep[]] {
    if (!this.#needsMatching) return [steps, []];
    const listed = this.#itemKeys.map((key) => this.run.history.step(this.group.name, key));
    return [listed, steps.filter(({ key }) => this.#omitted.has(key))];
  }

  /** Every SDK must use this format. */
  #keyOf(index: number): string {
    const { scope } = this.group;
    const key = scope ? JSON.stringify([scope, String(index)]) : String(index);
    return Buffer.byteLength(key) > 256 ? sha256(key) : key;
  }

  #findSavedChildren(): void {
    const mayExist = (index: number) =>
      index <= Math.max(this.items.length, this.#originalSize) || this.#saved.has(index - 1);
    for (let index = 0; mayExist(index); index++) this.#noteIfSaved(index);
  }

  /** A child without a digest is a single child with the same name, unless release 0.6.0 started it as a list of one. */
  #noteIfSaved(index: number): void {
    const key = this.#itemKeys[index] ?? this.#keyOf(index);
    const step = this.run.history.steps.get(stepId({ name: this.group.name, key }));
    if (step?.kind !== "child" || step.state === "absent" || (index > 0 && !step.inputs_digest)) return;
    this.#saved.set(index, step.inputs_digest);
    this.#originalSize ||= Number(/:(\d+):\w+$/.exec(step.inputs_digest ?? "")?.[1] ?? 0);
  }

  /**
   * Returns the omitted children that the group still waits for. New inputs may replace the children that a retry has
   * cleared. They need other keys, because the server would resume those children with their old inputs.
   */
  #findAwaited(omitted: StartedChild[], indexes: (number | undefined)[], children: StartedChild[]): StartedChild[] {
    const [started, hasCleared] = [children.length, children.some(({ isCleared }) => isCleared)];
    const findLeftover = () => [...indexes.keys()].filter((item) => indexes[item] === undefined);
    // A group that starts a few children at a time may have had its leftover items from the start.
    const fits = () => started + findLeftover().length <= (this.#originalSize || started);
    if (!fits()) omitted = matchReshapedItems(this.items, omitted, indexes);
    if (fits()) return omitted;
    const leftover = findLeftover();
    const awaited = omitted.filter(({ isCleared }) => !isCleared);
    if (this.run.claim.lenient) for (const item of leftover) indexes[item] = awaited.shift()?.index;
    if (leftover.length === 0 || this.run.claim.lenient) return awaited;
    if (awaited.every((child) => this.#hasCompletedBeforeRetry(child, hasCleared))) return awaited;
    const problem = `inputs[${leftover[0]}] is new in this replay, and the input of a child that has started is missing`;
    throw new BadValue(this.group.name, problem, "compute the inputs in a step");
  }

  /** A child with a new input may have started after the retry. Replacing it too could repeat in every replay. */
  #hasCompletedBeforeRetry({ key }: StartedChild, hasCleared: boolean): boolean {
    const { state, inputs_digest } = this.run.history.step(this.group.name, key);
    return !!this.run.claim.retried && state === "completed" && (hasCleared || !inputs_digest?.endsWith(":moved"));
  }

  async #match(operation: Operation): Promise<void> {
    const children = await this.#readChildren();
    if (!children) return;
    const { indexes, omitted } = matchItems(this.items, children);
    const awaited = this.#findAwaited(omitted, indexes, children);
    const taken = new Set(children.map(({ index }) => index));
    let next = 0;
    const takeUnused = () => {
      while (taken.has(next)) next++;
      taken.add(next);
      return next;
    };
    const assigned = indexes.map((index) => index ?? takeUnused());
    const isUnchanged = omitted.length === 0 && assigned.every((index, item) => index === item);
    if (!isUnchanged || [...this.#saved.values()].some((digest) => digest !== this.#digest)) {
      this.#digestToSend = this.#digest.replace(/\d+:\w+$/, `${this.#originalSize || children.length}:moved`);
    }
    this.#itemKeys = assigned.map((index) => this.#keyOf(index));
    this.#requests = new Map(this.items.map((item, at) => [this.#itemKeys[at]!, item]));
    for (const child of awaited) {
      this.#omitted.add(child.key);
      this.#requests.set(child.key, [this.fieldsOf(child), stringifyJson(readValue(child, "input"))]);
    }
    const keys = [...assigned, ...awaited.map(({ index }) => index)]
      .sort((a, b) => a - b)
      .map((index) => this.#keyOf(index));
    this.run.replaceSteps(operation, keys);
  }

  /** Returns the group's started children by index, or undefined if the invocation ends instead. */
  async #readChildren(): Promise<StartedChild[] | undefined> {
    const { run } = this;
    const { name } = this.group;
    const all = new Map<string, WireChild>();
    for (let more = true; more;) {
      const page = await run.post("read_children", { name, position: all.size });
      if (page.error) run.releaseAtBoundary(RELEASE_DELAY_MS);
      const { children = [] } = page;
      if (page.error || run.outcome || !run.decrypt(children.flatMap((child) => inValue(child, "input"))))
        return undefined;
      for (const child of children) all.set(child.key, child);
      more = page.more ?? false;
    }
    const started: StartedChild[] = [];
    const size = Math.max(this.items.length, this.#originalSize, ...this.#saved.keys()) + all.size;
    for (let index = 0; index <= size; index++) {
      const key = this.#keyOf(index);
      this.#noteIfSaved(index);
      const isCleared = all.has(key) && (run.history.steps.get(stepId({ name, key }))?.state ?? "absent") === "absent";
      const child = all.get(key) ?? { key, input_unknown: true };
      if (isCleared || this.#saved.has(index)) started.push({ ...child, index, isCleared });
    }
    return started;
  }
}

/** Returns the index of each item's child, and the children that no item has. */
function matchItems(items: ChildRequest[], children: StartedChild[]) {
  const omitted = new Map(children.map((child) => [child.index, child]));
  const byInput = new Map<string, number[]>();
  for (const child of children.filter(({ input_unknown }) => !input_unknown).reverse()) {
    const label = labelOf(child.task, readValue(child, "input"));
    if (!byInput.get(label)?.push(child.index)) byInput.set(label, [child.index]);
  }
  const assign = (index: number | undefined) => (index !== undefined && omitted.delete(index) ? index : undefined);
  const matched = items
    .map(([fields, json]) => assign(byInput.get(labelOf((fields as WireChild).task, decode(json)))?.pop()))
    .map((index, item) => index ?? (omitted.get(item)?.input_unknown ? assign(item) : undefined));
  const unknown = [...omitted.values()].filter(({ input_unknown }) => input_unknown).reverse();
  const indexes = matched.map((index) => index ?? assign(unknown.pop()?.index));
  return { indexes, omitted: [...omitted.values()] };
}

/**
 * Gives leftover items the omitted children whose inputs only have more or fewer fields, and returns the other children.
 * It skips cleared children, because the new field may be the correction that a retry needs.
 */
function matchReshapedItems(items: ChildRequest[], omitted: StartedChild[], indexes: (number | undefined)[]) {
  const unmatched = new Map(omitted.map((child) => [child, fieldsOfInput(readValue(child, "input"))]));
  for (const [item, [request, json]] of items.entries()) {
    if (indexes[item] !== undefined || unmatched.size === 0) continue;
    const { task }: Partial<WireChild> = request;
    const fields = fieldsOfInput(decode(json));
    for (const [child, stored] of unmatched) {
      if (child.isCleared || child.task !== task || !differOnlyInShape(fields, stored)) continue;
      indexes[item] = child.index;
      unmatched.delete(child);
      break;
    }
  }
  return [...unmatched.keys()];
}

/** Equal inputs have the same label, whatever the order of their fields. */
const labelOf = (task: string | undefined, input: unknown) => stringifyJson([task, withSortedFields(input ?? null)]);

function withSortedFields(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map(withSortedFields);
  const fields = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
  return Object.fromEntries(fields.map(([name, field]) => [name, withSortedFields(field)]));
}

function digestOf({ claim, host }: Invocation, items: ChildRequest[]): string {
  const hash = createHash("sha256");
  for (const [, json = "null"] of items) hash.update(`${json}\n`);
  const plain = hash.digest("hex");
  const [keyId, digest] = host.keys.encrypts ? host.keys.keyedDigest(`${claim.run}\0${plain}`) : ["", plain];
  return `${keyId}:${items.length}:${digest.slice(0, 16)}`;
}
