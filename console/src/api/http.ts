// Requests to the server.
import { signal } from '@preact/signals';
import {
  identity,
  logOut,
  logoutReason,
  needsLogin,
  scopes,
  signedInUser,
  signInProblem,
  storedToken,
} from './session';
import type { Identity, Scope } from './session';

const script = import.meta.url;
/** The script is served from `console/` below the API's root, also behind a proxy that adds a path. */
export const API_ROOT = new URL(import.meta.env.DEV ? '/' : '..', script).href;

export const connectionLost = signal(false);
let connection = new AbortController();
/** Behind a load balancer, a request can wait for a frozen server while the others respond. */
const REQUEST_TIMEOUT_MS = 60_000;

const PROBE_TIMEOUT_MS = 5000;

/** If the server doesn't respond, fails every open request. A frozen server would keep them waiting indefinitely. */
export async function probeServer() {
  await request('v1/token', { signal: AbortSignal.timeout(PROBE_TIMEOUT_MS) }).catch((error: Error) => {
    if (error.name !== 'TimeoutError') return;
    connectionLost.value = true;
    connection.abort(unreachable());
    connection = new AbortController();
  });
}

export class ApiError extends Error {
  constructor(
    readonly status: number,
    message: string,
    readonly code?: string,
    readonly reason?: string,
  ) {
    super(message);
  }
}

const unreachable = () => new ApiError(0, 'The server is unreachable.');

/** Without a response from the server itself, there is no telling whether a change was applied. */
export const isOutcomeUnknown = (error: unknown) => error instanceof ApiError && [0, 502, 504].includes(error.status);

async function errorFrom(response: Response): Promise<ApiError> {
  type Body = { detail?: string; error?: string; code?: string; context?: { field?: string; reason?: string } };
  const body = (await response.json().catch(() => ({}))) as Body;
  const detail = body.detail || body.error || `The server returned HTTP ${response.status}.`;
  const field = body.context?.field?.replaceAll('_', ' ');
  const message = field && detail.startsWith('must ') ? `${field} ${detail}` : detail;
  return new ApiError(response.status, message, body.code, body.context?.reason);
}

async function request(path: string, options: RequestInit, isStream = false): Promise<Response> {
  const token = storedToken();
  const headers = { ...(token && { Authorization: `Bearer ${token}` }), ...options.headers };
  // When a session ends, a proxy may redirect to its identity provider, where a script cannot follow.
  const redirect = signedInUser() ? 'manual' : 'follow';
  const deadline = isStream ? [] : AbortSignal.timeout(REQUEST_TIMEOUT_MS);
  const signal = AbortSignal.any([connection.signal, deadline, options.signal ?? []].flat());
  let response: Response;
  try {
    response = await fetch(API_ROOT + path, { ...options, headers, redirect, signal });
  } catch (error) {
    if (options.signal?.aborted) throw error;
    connectionLost.value = true;
    throw unreachable();
  }
  connectionLost.value = response.status === 502 || response.status === 504; // a proxy without its server
  if (signedInUser() && (response.status === 401 || response.type === 'opaqueredirect'))
    signInProblem.value = 'Your session has expired. Reload the page to sign in again.';
  else if (response.status === 401 && token === storedToken())
    logOut(token && !needsLogin.value ? 'The server no longer accepts your token. Log in again.' : logoutReason.value);
  if (!response.ok) throw await errorFrom(response);
  return response;
}

export const get = async <T>(path: string, abort?: AbortSignal): Promise<T> =>
  (await request(path, { signal: abort })).json() as Promise<T>;

/** For a response with users' values, whose numbers JSON.parse could round. */
export const getText = async (path: string, abort: AbortSignal) => (await request(path, { signal: abort })).text();

/** A string is sent as it is, so that large numbers keep their digits. */
export async function post<T = unknown>(path: string, body: object | string = {}, abort?: AbortSignal): Promise<T> {
  const response = await request(path, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: typeof body === 'string' ? body : JSON.stringify(body),
    signal: abort,
  });
  return response.json() as Promise<T>;
}

/** Calls a low-level operation. Returns null if its subject doesn't exist. */
export async function call<T = unknown>(operation: string, args: object = {}, abort?: AbortSignal): Promise<T> {
  const result = await post(`v1/ops/${operation}`, args, abort);
  return (result === 'None' ? null : result) as T;
}

export async function loadScopes(): Promise<void> {
  const granted = await get<{ scopes: Scope[] }>('v1/token');
  identity.value = await get<Identity>('v1/whoami');
  scopes.value = granted.scopes;
  needsLogin.value = false;
  logoutReason.value = '';
}

/** Yields the complete lines of a streaming response, in the batches in which they arrive. */
export async function* readLines(path: string, abort: AbortSignal): AsyncGenerator<string[]> {
  const response = await request(path, { signal: abort }, true);
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  for (let partial = ''; ;) {
    const { value, done } = await reader.read();
    if (done) return;
    const lines = (partial + value).split('\n');
    partial = lines.pop()!;
    yield lines;
  }
}

/** Returns null for binary data. */
export function decodeBase64(base64 = ''): string | null {
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(Uint8Array.from(atob(base64), (c) => c.charCodeAt(0)));
  } catch {
    return null;
  }
}

export const encodeBase64 = (text: string) =>
  btoa(Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join(''));
