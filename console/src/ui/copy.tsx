// Copy buttons, and the ff command that matches a page or a dialog.
import { useState } from 'preact/hooks';
import { API_ROOT } from '../api/http';
import { identity } from '../api/session';
import { isSafeToPaste, shellQuote } from '../lib/text';
import { Icon } from './icon';

async function copyText(text: string, near: HTMLElement) {
  if (navigator.clipboard) return navigator.clipboard.writeText(text);
  // A page that is served over plain HTTP from another machine has no clipboard API.
  const field = Object.assign(document.createElement('textarea'), { value: text });
  near.after(field);
  field.select();
  document.execCommand('copy');
  field.remove();
  near.focus();
}

/** Shows only an icon, unless `showLabel` is set. */
export function CopyButton({ text, label, showLabel }: { text: string; label: string; showLabel?: boolean }) {
  const [copied, setCopied] = useState(false);
  const copy = async (button: HTMLElement) => {
    await copyText(text, button);
    setCopied(true);
    setTimeout(() => setCopied(false), 1500);
  };
  return (
    <button
      type="button"
      class={showLabel ? undefined : 'icon-button'}
      aria-label={label}
      title={label}
      onClick={(event) => copy(event.currentTarget)}
    >
      <Icon name={copied ? 'tick' : 'copy'} />
      {showLabel && label}
    </button>
  );
}

export const commandLine = (args: string[]) =>
  ['ff', '--url', identity.value?.cli_url ?? API_ROOT.slice(0, -1), ...args].map(shellQuote).join(' ');

export function Command({ args }: { args: string[] | null | undefined }) {
  const text = args && commandLine(args);
  if (!text || !isSafeToPaste(text)) return null;
  return (
    <div class="command">
      <code>{text.split(' ').flatMap((word, i) => [i ? ' ' : '', <span>{word}</span>])}</code>
      <CopyButton text={text} label="Copy command" />
    </div>
  );
}
