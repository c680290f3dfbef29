// `flowfabric decrypt`

import { text as readText } from "node:stream/consumers";
import { KEYS_VARIABLE, loadKeyring } from "../client/keyring.js";
import { WorkerKeys } from "../runtime/worker-keys.js";
import { type Command, say, UsageError } from "./command.js";

/** An envelope may be indented, or be the content of a JSON string. A log entry has its own newline. */
const ENVELOPE = /\{\s*\\?"\$jwe\\?":\s*\\?"([\w.-]+)\\?"\s*\}(\n?)/g;

export const decrypt: Command = {
  summary: "Decrypt the encrypted values in the output of another command",
  help: `Usage: flowfabric decrypt

Copies stdin to stdout, and decrypts the encrypted values in it with the keys in ${KEYS_VARIABLE}.

Example: ff logs order-7 | flowfabric decrypt`,

  async run(words) {
    if (words.length > 0) throw new UsageError("decrypt takes no arguments");
    const keys = new WorkerKeys(loadKeyring(undefined).entries());
    const problems = new Set<string>();
    const decryptEnvelope = (shown: string, compact: string, newline: string) => {
      const replace = (text: string) => (shown = text.endsWith("\n") ? text : text + newline);
      try {
        keys.decryptNow([{ field: "value", compact, replace }]);
      } catch (error) {
        problems.add((error as Error).message);
      }
      return shown;
    };
    process.stdout.write((await readText(process.stdin)).replace(ENVELOPE, decryptEnvelope));
    for (const problem of problems) say(problem);
    return problems.size > 0 ? 1 : 0;
  },
};
