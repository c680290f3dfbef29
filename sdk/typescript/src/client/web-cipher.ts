// AES-256-GCM in the compact form of JWE, with WebCrypto.

import { fromBase64, toBase64 } from "./stored-values.js";

export const IV_BYTES = 12;
export const TAG_BYTES = 16;

/** One key. `header` is already in base64url. */
export interface Cipher {
  encrypt(header: string, plaintext: string): string | Promise<string>;
  decrypt(compact: string): string | Promise<string>;
  /** Only an asynchronous cipher needs this, so that a missing value doesn't overtake earlier values. */
  afterEarlierCalls?<T>(result: T): Promise<T>;
  /** Only an `App` knows a task's `limitBy` and needs this. */
  sha256?(text: string): string;
}

export const toBase64Url = (bytes: Uint8Array) =>
  toBase64(bytes).replaceAll("=", "").replaceAll("+", "-").replaceAll("/", "_");
export const fromBase64Url = (text: string): Uint8Array => fromBase64(text.replaceAll("-", "+").replaceAll("_", "/"));

export function splitCompact(compact: string): [header: string, iv: string, data: string, tag: string] {
  const parts = compact.split(".");
  if (parts.length !== 5 || parts[1] !== "") throw new SyntaxError("expected five parts");
  return [parts[0]!, parts[2]!, parts[3]!, parts[4]!];
}

const utf8 = (text: string) => new TextEncoder().encode(text);

export class WebCipher implements Cipher {
  readonly #secret: Uint8Array<ArrayBuffer>;
  #key?: Awaited<ReturnType<typeof crypto.subtle.importKey>>;
  #latest?: Promise<string>;

  constructor(key: string) {
    this.#secret = Uint8Array.from(key.match(/../g)!, (digits) => parseInt(digits, 16));
  }

  /** The calls run in parallel but settle in order, so that submissions keep their order. */
  encrypt(header: string, plaintext: string): Promise<string> {
    const compact = this.#encrypt(header, plaintext);
    return (this.#latest = Promise.allSettled([this.#latest, compact]).then(() => compact));
  }

  afterEarlierCalls<T>(result: T): Promise<T> {
    return Promise.allSettled([this.#latest]).then(() => result);
  }

  async decrypt(compact: string): Promise<string> {
    const [header, iv, ...parts] = splitCompact(compact);
    const [data, tag] = [fromBase64Url(parts[0]), fromBase64Url(parts[1])];
    const sealed = new Uint8Array(data.length + tag.length);
    sealed.set(data);
    sealed.set(tag, data.length);
    const algorithm = { name: "AES-GCM", iv: Uint8Array.from(fromBase64Url(iv)), additionalData: utf8(header) };
    const plaintext = await crypto.subtle.decrypt(algorithm, await this.#importKey(), sealed);
    return new TextDecoder("utf-8", { ignoreBOM: true }).decode(plaintext);
  }

  async #encrypt(header: string, plaintext: string): Promise<string> {
    const iv = crypto.getRandomValues(new Uint8Array(IV_BYTES));
    const algorithm = { name: "AES-GCM", iv, additionalData: utf8(header) };
    const sealed = new Uint8Array(await crypto.subtle.encrypt(algorithm, await this.#importKey(), utf8(plaintext)));
    return `${header}..${[iv, sealed.subarray(0, -TAG_BYTES), sealed.subarray(-TAG_BYTES)].map(toBase64Url).join(".")}`;
  }

  async #importKey() {
    return (this.#key ??= await crypto.subtle.importKey("raw", this.#secret, "AES-GCM", false, ["encrypt", "decrypt"]));
  }
}
