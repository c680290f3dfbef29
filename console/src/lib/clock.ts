// One clock for the whole page. It follows the server's clock, because every time on the page comes from the server.
import { signal } from '@preact/signals';

const TOLERANCE_MS = 2000;
let offset = 0;

export const serverNow = () => Date.now() + offset;
/** Updated every second. */
export const now = signal(serverNow());
setInterval(() => document.hidden || (now.value = serverNow()), 1000);

export function setServerTime(at: number) {
  if (!at || Math.abs(at - serverNow()) < TOLERANCE_MS) return;
  offset = at - Date.now();
  now.value = at;
}
