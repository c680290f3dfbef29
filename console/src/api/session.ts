// The API token or the signed-in user, and what it allows. All tabs of a browser share one session.
import { signal } from '@preact/signals';
import { emailOf } from '../lib/actor';

export type Scope = 'read' | 'submit' | 'work' | 'operate' | 'admin';

const SESSION_KEY = 'flowfabric-session';
const NAME_KEY = 'flowfabric-name';
export const SESSION_HOURS = 12;

/** Null until the server has accepted this browser. */
export const scopes = signal<readonly Scope[] | null>(null);
export const needsLogin = signal(false);
/** Why the last session ended, unless the user logged out. */
export const logoutReason = signal('');
/** Why a user behind a proxy cannot continue. Entering a token would not help. */
export const signInProblem = signal('');

export interface Identity {
  actor: string;
  groups?: string[];
  limited?: boolean;
  /** Set by an embedded server. `ff` needs no token or password for this URL. */
  cli_url?: string;
}

/** Null until the server has accepted this browser. */
export const identity = signal<Identity | null>(null);
/** The address of a user who signed in through a proxy. */
export const signedInUser = () => emailOf(identity.value?.actor);
/** False for a caller that is limited to certain tasks, queues or events. */
export const isUnlimited = () => !identity.value?.limited;
export const mayReadAudit = () => may('admin') && isUnlimited();

/** Decides only whether to show the buttons. The server enforces the approvers. */
export function isApprover(approvers: string[] | undefined): boolean {
  if (!approvers || !identity.value) return true;
  const { actor, groups = [] } = identity.value;
  return actor === 'local' || approvers.includes(actor) || groups.some((name) => approvers.includes(`group:${name}`));
}

export function may(scope: Scope): boolean {
  const granted = scopes.value ?? [];
  return granted.includes(scope) || (scope === 'operate' && granted.includes('admin'));
}

/** Names the role that the scopes amount to, or else lists them. */
export function describeAccess(): string {
  const granted = scopes.value ?? [];
  if (may('read') && may('submit') && may('operate')) return may('admin') ? 'Role: administrator' : 'Role: operator';
  return granted.join() === 'read' ? 'Role: viewer' : `Scopes: ${granted.join(', ')}`;
}

function forgetSession(reason: string) {
  localStorage.removeItem(SESSION_KEY);
  localStorage.removeItem(NAME_KEY);
  logoutReason.value = reason;
}

export function storedToken(): string | null {
  const session = JSON.parse(localStorage.getItem(SESSION_KEY) ?? 'null') as {
    token: string;
    expires_at: number;
  } | null;
  if (session && session.expires_at > Date.now()) return session.token;
  if (session) forgetSession(`Your session has expired after ${SESSION_HOURS} hours. Log in again.`);
  return null;
}

export function storeToken(token: string) {
  localStorage.setItem(SESSION_KEY, JSON.stringify({ token, expires_at: Date.now() + SESSION_HOURS * 3_600_000 }));
}

export function logOut(reason = '') {
  forgetSession(reason);
  scopes.value = null;
  identity.value = null;
  needsLogin.value = true;
}

/** Without a signed-in user, approvals and signals are signed with the name that the user last entered. */
export const userName = () => signedInUser() ?? localStorage.getItem(NAME_KEY) ?? '';
export const storeUserName = (name: string) => localStorage.setItem(NAME_KEY, name);

/** An embedded server's URL ends in `#token=…&to=/page`. Removes the token from the address bar and the history. */
export function takeTokenFromUrl() {
  const [, token, page] = /^#token=([0-9a-f]+)(?:&to=(\/.*))?$/.exec(location.hash) ?? [];
  if (!token) return;
  storeToken(token);
  history.replaceState(null, '', location.pathname + location.search + (page ? `#${page}` : ''));
}

// Another tab has logged in or out.
addEventListener('storage', (event) => event.key === SESSION_KEY && location.reload());
