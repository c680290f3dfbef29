// Keeps pages current. A visible tab follows /v1/changes, and a hidden tab sends no requests.
import { effect, signal } from '@preact/signals';
import { useEffect, useRef, useState } from 'preact/hooks';
import { setServerTime } from '../lib/clock';
import { connectionLost, probeServer, readLines } from './http';
import { needsLogin, signInProblem } from './session';
import type { Overview } from './types';

export const overview = signal<Overview | null>(null);
/** The name of a limit that is holding runs, with the text of a hashed key in place of the hash. */
export const limitLabel = (name: string) =>
  overview.value?.incidents?.find(({ limit }) => limit === name)?.label || name;
/** Why the server cannot read its store, or an empty string. */
export const storeProblem = signal('');
/** The stream of changes has been silent for too long. */
export const isBehind = signal(false);
/** Increases with each line of the stream. Idle lines count too, because the overview doesn't reflect every change. */
const changes = signal(0);
const actions = signal(0);
const visible = signal(!document.hidden);
document.addEventListener('visibilitychange', () => (visible.value = !document.hidden));

/** Reloads the data of the current page at once. */
export const refresh = () => void actions.value++;

export function sleep(ms: number, abort?: AbortSignal) {
  return new Promise<void>((resolve) => {
    const finish = () => {
      clearTimeout(timer);
      abort?.removeEventListener('abort', finish);
      resolve();
    };
    const timer = setTimeout(finish, ms);
    abort?.addEventListener('abort', finish);
  });
}

/** The server sends a line at least every 5 seconds, unless it is waiting for its store. */
const SILENCE_MAX_MS = 10_000;

function applyChange(line: string) {
  const message = JSON.parse(line) as { at: number; overview?: Overview; error?: { code: string; detail?: string } };
  setServerTime(message.at);
  if (message.overview) overview.value = message.overview;
  if (storeProblem.peek() && !message.error) refresh();
  storeProblem.value = message.error ? (message.error.detail ?? message.error.code) : '';
  isBehind.value = false;
  changes.value++;
}

async function readChanges(abort: AbortSignal) {
  // A new stream may reach another server behind a load balancer.
  const silence = new AbortController();
  const onSilence = () => {
    // With a probe before every stream, a balancer that alternates would send each stream to the same server.
    if (!isBehind.peek()) void probeServer();
    isBehind.value = true;
    silence.abort();
  };
  let watchdog = setTimeout(onSilence, SILENCE_MAX_MS);
  try {
    for await (const lines of readLines('v1/changes?failed=false', AbortSignal.any([abort, silence.signal]))) {
      clearTimeout(watchdog);
      watchdog = setTimeout(onSilence, SILENCE_MAX_MS);
      lines.filter(Boolean).forEach(applyChange);
    }
  } finally {
    clearTimeout(watchdog);
  }
}

export function followChanges() {
  effect(() => {
    if (needsLogin.value) overview.value = null; // the next token may not be allowed to read it
    if (needsLogin.value || signInProblem.value || !visible.value) return;
    const abort = new AbortController();
    queueMicrotask(async () => {
      while (!abort.signal.aborted) {
        await readChanges(abort.signal).catch(() => {}); // request() has raised the connection banner
        await sleep(2000, abort.signal);
      }
    });
    return () => abort.abort();
  });
}

export interface Query<T> {
  data: T | undefined;
  error: string;
  reload: () => void;
}

/** The shortest time between two loads that changes cause, in ms. A busy store changes every second. */
export const REFRESH = { often: 3000, seldom: 15_000, rarely: 60_000, onAction: Infinity };

/**
 * Loads data when `key` changes, after an action and after changes in the store. The previous data stays until newer
 * data arrives. A load is never abandoned for a later one, because on a slow store none would finish.
 */
export function useQuery<T>(key: string, load: (abort: AbortSignal) => Promise<T>, interval = REFRESH.often): Query<T> {
  const [state, setState] = useState<{ key?: string; data?: T; error: string }>({ error: '' });
  const reload = useRef(() => {});
  useEffect(() => {
    const abort = new AbortController();
    let seenChanges = 0;
    let requested = true;
    let loading = false;
    let unreachable = false;
    let notBefore = 0;
    let timer = 0;
    const loadIfDue = async () => {
      clearTimeout(timer);
      if (loading || abort.signal.aborted) return;
      if (!requested) {
        if (seenChanges === changes.peek() || document.hidden) return;
        if (unreachable) notBefore = 0;
        if (notBefore === Infinity) return;
        if (notBefore > performance.now()) return void (timer = setTimeout(loadIfDue, notBefore - performance.now()));
      }
      [seenChanges, requested, loading, unreachable] = [changes.peek(), false, true, false];
      try {
        const data = await load(abort.signal);
        if (!abort.signal.aborted) setState({ key, data, error: '' });
      } catch (error) {
        if (abort.signal.aborted) return;
        unreachable = connectionLost.peek();
        setState((old) => ({ key, data: old.key === key ? old.data : undefined, error: (error as Error).message }));
      }
      [loading, notBefore] = [false, performance.now() + interval];
      void loadIfDue();
    };
    reload.current = () => {
      requested = true;
      queueMicrotask(loadIfDue);
    };
    const subscriptions = [changes.subscribe(() => queueMicrotask(loadIfDue)), actions.subscribe(reload.current)];
    return () => {
      abort.abort();
      clearTimeout(timer);
      subscriptions.forEach((unsubscribe) => unsubscribe());
    };
  }, [key]);
  const current = state.key === key;
  return { data: current ? state.data : undefined, error: current ? state.error : '', reload: () => reload.current() };
}

/**
 * Calls `poll` every `interval` ms while the tab is visible, until it returns true. A new `key` starts it again.
 * Polling suits a single run, because a browser has only six connections to a server for all its tabs.
 */
export function usePolling(key: string, interval: number, poll: (abort: AbortSignal) => Promise<boolean | void>) {
  const isVisible = visible.value;
  const latest = useRef(poll);
  latest.current = poll;
  useEffect(() => {
    if (!isVisible) return;
    const abort = new AbortController();
    void (async () => {
      while (!abort.signal.aborted && !(await latest.current(abort.signal).catch(() => false)))
        await sleep(interval, abort.signal);
    })();
    return () => abort.abort();
  }, [key, interval, isVisible]);
}
