// The SDKs store an encrypted value as {"$jwe": "…"}. The console has no keys, so it shows the key's ID instead.

/** Also matches an envelope that is indented, or quoted inside a JSON string. */
const ENVELOPE = /\{\s*(\\?)"\$jwe\1":\s*\1"([\w-]+)\.[\w.-]*\1"\s*\}/g;

function keyIdOf(header: string): string | undefined {
  try {
    const { kid } = JSON.parse(atob(header.replaceAll('-', '+').replaceAll('_', '/'))) as { kid?: unknown };
    return typeof kid === 'string' && /^[\w.-]{1,32}$/.test(kid) ? kid : undefined;
  } catch {
    return undefined;
  }
}

/** Replaces each envelope in the text with a label such as "Encrypted (k2)". Call it before shortening the text. */
export const labelEncrypted = (text: string) =>
  text.replace(ENVELOPE, (envelope: string, _backslash: string, header: string) => {
    const keyId = keyIdOf(header);
    return keyId ? `Encrypted (${keyId})` : envelope;
  });
