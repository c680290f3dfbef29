import { serverNow } from './clock';

/** A version 7 UUID. `crypto.randomUUID` has another version, and is missing on pages that are served over HTTP. */
export function newRequestId(): string {
  const random = Array.from(crypto.getRandomValues(new Uint8Array(18)), (byte) => (byte % 16).toString(16)).join('');
  const digits = `${Math.floor(serverNow()).toString(16).padStart(12, '0')}7${random.slice(0, 3)}8${random.slice(3)}`;
  return digits.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}
