// Published events, and the loops that their causes form.
import { get, getText } from '../../api/http';
import { REFRESH, useQuery } from '../../api/live';
import { now } from '../../lib/clock';
import { HOUR } from '../../lib/format';
import { rawFields } from '../../lib/json';

/** A loop that is still going is among the newest events. Tracing one takes a request. */
const EVENTS_EXAMINED = 100;
const LOOPS_TRACED = 5;

export interface PublishedEvent {
  id: string;
  name: string;
  subject?: string;
  key?: string;
  published_at: number;
  delivered: boolean;
  /** The number of events that led to this one. */
  depth: number;
  loop?: boolean;
  /** The run that published it. */
  cause?: { run?: string; task?: string };
}

export interface Receiver {
  effect: 'started' | 'skipped' | 'cancelled' | 'woken';
  run?: string;
  task: string;
  at: number;
}

export interface EventDetails extends PublishedEvent {
  /** The events that led to this one, nearest first. */
  chain: PublishedEvent[];
  receivers: Receiver[];
  next?: string;
  valueText?: string;
}

const queryOf = (parameters: Record<string, string>) =>
  new URLSearchParams(Object.entries(parameters).filter(([, value]) => value));

export const listEvents = (parameters: Record<string, string>, abort: AbortSignal) =>
  get<{ events: PublishedEvent[]; next?: string }>(`v1/published?${queryOf(parameters)}`, abort);

export async function loadEvent(id: string, parameters: Record<string, string>, signal: AbortSignal) {
  const text = await getText(`v1/published/${encodeURIComponent(id)}?${queryOf(parameters)}`, signal);
  return { ...(JSON.parse(text) as EventDetails), valueText: rawFields(text).get('value') };
}

/** The events since the last one with the same name, oldest first. If that one is not listed, the whole chain. */
export function lastRound(event: EventDetails): PublishedEvent[] {
  const repeat = event.chain.findIndex(({ name }) => name === event.name);
  return [event, ...event.chain.slice(0, repeat < 0 ? undefined : repeat)].reverse();
}

/** The tasks of a loop in order. The list stays the same while the loop goes round. */
export function loopTasks(event: EventDetails): string[] {
  const tasks = lastRound(event).flatMap(({ cause }) => cause?.task ?? []);
  const start = tasks.indexOf(tasks.toSorted()[0]);
  return [...tasks.slice(start), ...tasks.slice(0, start)];
}

export function describeLoop(event: EventDetails): string {
  const tasks = loopTasks(event);
  return [...tasks, event.chain.some(({ name }) => name === event.name) ? tasks[0] : '…'].join(' → ');
}

interface Loops {
  /** The newest event of each recent loop. */
  loops: EventDetails[];
  /** Says what wasn't examined, if there may be more loops. */
  caveat?: string;
}

async function findLoops(abort: AbortSignal): Promise<Loops> {
  const { events, next } = await listEvents({ limit: String(EVENTS_EXAMINED) }, abort);
  const recent = events.filter(({ published_at }) => published_at >= now.peek() - HOUR);
  const loops: EventDetails[] = [];
  for (const { id, name, loop } of recent) {
    if (!loop || loops.flatMap(lastRound).some((one) => one.name === name)) continue;
    if (loops.length === LOOPS_TRACED) return { loops, caveat: `There are more than ${LOOPS_TRACED} event loops.` };
    loops.push(await loadEvent(id, { limit: '1' }, abort));
  }
  const isPartial = next && recent.length === events.length;
  return { loops, caveat: isPartial ? `Only the newest ${EVENTS_EXAMINED} events were checked for loops.` : undefined };
}

export const useLoops = () => useQuery('loops', findLoops, REFRESH.seldom).data ?? { loops: [] };
