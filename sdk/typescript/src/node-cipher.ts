// AES-256-GCM in the compact form of JWE, with node:crypto. It is synchronous, so a worker's commands stay in order.

import { createCipheriv, createDecipheriv, createHash, createHmac, createSecretKey, randomFillSync } from "node:crypto";
import type { KeyObject } from "node:crypto";
import { type Cipher, IV_BYTES, splitCompact, TAG_BYTES } from "./client/web-cipher.js";

const ALGORITHM = "aes-256-gcm";
const FULL_TAG = { authTagLength: TAG_BYTES };
const RANDOM_BYTES = 128 * IV_BYTES; // one call of the generator costs the same for many IVs as for one

const scratch = Buffer.allocUnsafeSlow(16_384);

/** The result is valid until the next call. Reusing a buffer spares the garbage collector. */
function borrowBytes(text: string, encoding: BufferEncoding): Buffer {
  const fits = text.length * 3 <= scratch.length;
  return fits ? scratch.subarray(0, scratch.write(text, encoding)) : Buffer.from(text, encoding);
}

export class NodeCipher implements Cipher {
  readonly #key: KeyObject;
  readonly #digestKey: KeyObject;
  readonly #random = Buffer.alloc(RANDOM_BYTES);
  #randomUsed = RANDOM_BYTES;
  #lastHeader = { text: "", bytes: Buffer.alloc(0) };

  constructor(key: string) {
    this.#key = createSecretKey(Buffer.from(key, "hex"));
    this.#digestKey = createSecretKey(createHmac("sha256", this.#key).update("flowfabric digest").digest());
  }

  encrypt(header: string, plaintext: string): string {
    const iv = this.#nextIv();
    const cipher = createCipheriv(ALGORITHM, this.#key, iv).setAAD(this.#bytesOf(header));
    const data = cipher.update(borrowBytes(plaintext, "utf8")).toString("base64url");
    cipher.final();
    return `${header}..${iv.toString("base64url")}.${data}.${cipher.getAuthTag().toString("base64url")}`;
  }

  decrypt(compact: string): string {
    const [header, iv, data, tag] = splitCompact(compact);
    const cipher = createDecipheriv(ALGORITHM, this.#key, Buffer.from(iv, "base64url"), FULL_TAG);
    cipher.setAAD(this.#bytesOf(header)).setAuthTag(Buffer.from(tag, "base64url"));
    const plaintext = cipher.update(borrowBytes(data, "base64url"));
    cipher.final();
    return plaintext.toString();
  }

  /** Returns 128 bits of a keyed hash, in hex. */
  digest(text: string): string {
    return createHmac("sha256", this.#digestKey).update(text).digest("hex").slice(0, 32);
  }

  sha256(text: string): string {
    return createHash("sha256").update(text).digest("hex");
  }

  #bytesOf(header: string): Buffer {
    if (header !== this.#lastHeader.text) this.#lastHeader = { text: header, bytes: Buffer.from(header) };
    return this.#lastHeader.bytes;
  }

  #nextIv(): Buffer {
    if (this.#randomUsed === RANDOM_BYTES) {
      randomFillSync(this.#random);
      this.#randomUsed = 0;
    }
    return this.#random.subarray(this.#randomUsed, (this.#randomUsed += IV_BYTES));
  }
}
