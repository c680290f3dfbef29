// Keeps users' text harmless in the page and in copied commands.
import { options } from 'preact';

/** Control characters other than white space, and the characters that reorder text. */
const HIDDEN = /[\0-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]/g;

export const revealHidden = (text: string) =>
  text.replace(HIDDEN, (c) => `‹U+${c.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0')}›`);

const revealInChildren = (children: unknown): unknown =>
  typeof children === 'string'
    ? revealHidden(children)
    : Array.isArray(children)
      ? children.map(revealInChildren)
      : children;

/** Applies revealHidden to all rendered text, so that no page can forget it. */
export function revealHiddenEverywhere() {
  const previous = options.vnode?.bind(options);
  options.vnode = (vnode) => {
    const props = vnode.props as { children?: unknown };
    if (props.children) props.children = revealInChildren(props.children);
    previous?.(vnode);
  };
}

/** A terminal acts on pasted control characters, even inside quotes. */
export const isSafeToPaste = (text: string) => !/\p{Cc}/u.test(text) && revealHidden(text) === text;

/** Quotes one shell word. Backslashes go outside the quotes, because fish treats them as escapes inside. */
export const shellQuote = (word: string) =>
  /^[\w-][\w@%+=:,./-]*$/.test(word) ? word : `'${word.replace(/['\\]/g, "'\\$&'")}'`;

/** Splits terminal output into spans with a CSS class for their color. Other escape sequences are dropped. */
export function parseAnsi(text: string): { text: string; class: string }[] {
  const spans = [];
  let color = '';
  let bold = '';
  const parts = text.split(/\x1b(?:\[([\d;]*)m|\[[\d;?]*[A-Za-z]|\][^\x07\x1b]*(?:\x07|\x1b\\))/);
  for (const [i, part] of parts.entries()) {
    if (i % 2 === 0) {
      if (part) spans.push({ text: part, class: `${color} ${bold}`.trim() });
      continue;
    }
    const codes = part?.split(';').map(Number) ?? [];
    for (let code; (code = codes.shift()) !== undefined;) {
      if (code === 38 || code === 48) codes.splice(0, codes[0] === 5 ? 2 : 4); // 256 colors and RGB are not shown
      if (code === 0 || code === 38 || code === 39) color = '';
      if (code === 0 || code === 1 || code === 22) bold = code === 1 ? 'ansi-bold' : '';
      if ((code >= 30 && code <= 37) || (code >= 90 && code <= 97)) color = `ansi-${code % 10}`;
    }
  }
  return spans;
}
