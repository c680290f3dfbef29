// Encrypts a worker's commands and decrypts its runs, without waiting.

import type { StoredError } from "../client/errors.js";
import { stringifyJson } from "../client/json.js";
import { type Encrypted, type EncryptionKeys, Keyring, toEnvelope } from "../client/keyring.js";
import { limitKeys } from "../client/limit-keys.js";
import { NodeCipher } from "../node-cipher.js";

/** Holds the pointers of a task's `limitBy` among the fields of a command. JSON omits it. */
export const LIMIT_POINTERS = Symbol("limitPointers");

const MAX_TEXT_BYTES = 48_000; // fits into 64 KiB when encrypted
const KEPT_TAIL_BYTES = 6000; // the last line of a step's error has the error's saved fields

interface CommandFields {
  [LIMIT_POINTERS]?: string[];
  name?: string;
  key?: string;
  position?: number;
  started_after?: number;
  error?: StoredError;
  input?: unknown;
  values?: unknown[];
  input_types?: unknown;
  value_types?: unknown;
  message?: string;
  text?: string;
  id?: string;
}

export class WorkerKeys extends Keyring<NodeCipher> {
  constructor(entries: EncryptionKeys) {
    super(entries, (key) => new NodeCipher(key));
  }

  /** Adds the ID of each key that fits to `proven`. */
  decryptNow(parts: Encrypted[], proven?: Set<string>): void {
    for (const part of parts) {
      try {
        const cipher = this.cipherFor(part);
        if (!cipher) continue;
        part.replace(cipher.decrypt(part.compact));
        proven?.add(this.readKeyId(part.compact)!);
      } catch (error) {
        this.handleFailure(part, error);
      }
    }
  }

  /** Whether one of the keys decrypts the part. */
  fits(part: Encrypted): boolean {
    try {
      return this.cipherFor(part)?.decrypt(part.compact) !== undefined;
    } catch {
      return false;
    }
  }

  keyedDigest(text: string): [keyId: string, digest: string] {
    return [this.firstId, this.firstCipher.digest(text)];
  }

  /** Returns a command's fields and value in their stored form. An `emit` has an array of one stream item. */
  encryptCommand(runId: string, type: string, plain: CommandFields, json?: string): [object, string | undefined] {
    const { name, key = "", position, [LIMIT_POINTERS]: pointers } = plain;
    const fields = this.#encryptFields(runId, type, plain);
    if (json === undefined) return [fields, json];
    if (type === "emit") {
      const comparedAs = name === undefined ? `${runId}\0emit\0${position}` : undefined;
      return [fields, `[${this.#encryptValue(json.slice(1, -1), comparedAs)}]`];
    }
    const isCompared = type === "start_child" || (type === "expose" && plain.started_after !== undefined);
    return [fields, this.#encryptValue(json, isCompared ? [runId, type, name, key].join("\0") : undefined, pointers)];
  }

  #encryptFields(runId: string, type: string, plain: CommandFields): CommandFields {
    const { error, input, values, input_types, value_types, message, text, id } = plain;
    const fields = { ...plain };
    if (error) fields.error = { ...error, message: this.#encryptText(error.message) };
    if (error?.details !== undefined) fields.error!.details = this.#encryptAttachment(error.details);
    if (input !== undefined) fields.input = this.#encryptAttachment(input);
    if (values) fields.values = values.map((event) => this.#encryptField(event));
    if (input_types) fields.input_types = this.#encryptField(input_types);
    if (value_types) fields.value_types = this.#encryptField(value_types);
    if (type === "reject" && message) fields.message = this.#encryptText(message);
    if (type !== "log") return fields;
    // The ID is a hash of the text, which would let a reader confirm a guess.
    return { text: `${this.#encryptText(text)}\n`, id: this.firstCipher.digest(`${runId}\0${id}`) };
  }

  /** The server can tell whether two values are equal only if they have the same `comparedAs`. */
  #encryptValue(text: string, comparedAs?: string, pointers?: string[]): string {
    const cipher = this.firstCipher;
    const digests = comparedAs && this.ciphers.map((one) => one.digest(`${comparedAs}\0${text}`));
    const limit_keys = pointers?.length ? limitKeys(text, pointers, cipher) : undefined;
    return toEnvelope(cipher.encrypt(this.header(digests || limit_keys ? { digests, limit_keys } : undefined), text));
  }

  #encryptField(value: unknown): object {
    return { $jwe: this.firstCipher.encrypt(this.header(), stringifyJson(value)!) };
  }

  /** The size of details or of a recorded input must not keep the outcome from being saved. */
  #encryptAttachment(value: unknown): object {
    const size = Buffer.byteLength(stringifyJson(value)!);
    return this.#encryptField(size > MAX_TEXT_BYTES ? `<${size} bytes>` : value);
  }

  /** Leaves out the middle of a message that is too long. */
  #encryptText(text = ""): string {
    const bytes = Buffer.from(text);
    if (bytes.length <= MAX_TEXT_BYTES) return this.#encryptValue(text);
    const parts = [bytes.subarray(0, MAX_TEXT_BYTES - KEPT_TAIL_BYTES), bytes.subarray(-KEPT_TAIL_BYTES)];
    return this.#encryptValue(parts.join("..."));
  }
}
