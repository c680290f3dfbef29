// Inputs, results and errors. Long ones start folded.
import { useMemo, useState } from 'preact/hooks';
import type { Failure } from '../api/types';
import { labelEncrypted } from '../lib/encrypted';
import { byteSize, errorLine, firstLine, withoutSavedFields } from '../lib/format';
import { indentJson, isJson } from '../lib/json';
import { CopyButton } from './copy';

const MAX_CHARACTERS = 200_000;
const FOLDED_CHARACTERS = 1500;
const FOLDED_LINES = 14;

export const prettyPrint = (text: string) => (text.length <= MAX_CHARACTERS && isJson(text) ? indentJson(text) : text);

/** `text` is null for binary data. */
export function Value({ text, label }: { text: string | null | undefined; label: string }) {
  const [expanded, setExpanded] = useState(false);
  const pretty = useMemo(() => labelEncrypted(prettyPrint(text ?? '')), [text]);
  if (!text) return <p class="muted">{text === null ? 'Binary data' : 'None'}</p>;
  const folded = pretty.slice(0, FOLDED_CHARACTERS).split('\n', FOLDED_LINES).join('\n');
  return (
    <div class="value" role="group" aria-label={label}>
      <pre tabIndex={0}>{expanded ? pretty.slice(0, MAX_CHARACTERS) : folded}</pre>
      <CopyButton text={text} label={`Copy ${label.toLowerCase()}`} />
      {folded !== pretty && (
        <button class="link" aria-expanded={expanded} onClick={() => setExpanded(!expanded)}>
          {expanded ? 'Show less' : `Show all (${byteSize(text.length)})`}
        </button>
      )}
      {expanded && pretty.length > MAX_CHARACTERS && (
        <span class="muted"> Showing the first {byteSize(MAX_CHARACTERS)}. The copy button copies all of it.</span>
      )}
    </div>
  );
}

export interface TracebackPart {
  title: string;
  /** The position in the error's message at which the part ends. */
  end: number;
}

function Tracebacks({ message, parts }: { message: string; parts: TracebackPart[] }) {
  const blocks = [...parts, { title: 'In this run', end: message.length }].map(({ title, end }, i) => {
    const start = i ? parts[i - 1].end : message.indexOf('\n');
    const text = withoutSavedFields(message.slice(start, end)).replace(/^\n+/, '');
    return (
      text && (
        <div class="traceback">
          <small>{title}</small>
          <Value text={text} label={title} />
        </div>
      )
    );
  });
  return <>{blocks}</>;
}

/** The error's first line, then its traceback and details as separate blocks. */
export function ErrorDetails({ error, parts }: { error: Failure; parts?: TracebackPart[] }) {
  const message = withoutSavedFields(labelEncrypted(error.message ?? ''));
  const line = firstLine(message);
  const isCut = message.length > line.length && message[line.length] !== '\n';
  const rest = isCut ? message : message.slice(line.length).replace(/^\n+/, '');
  return (
    <>
      <p class="error-line">{errorLine(error)}</p>
      {parts?.length && !isCut ? (
        <Tracebacks message={message} parts={parts} />
      ) : (
        rest && (
          <div class={isCut ? undefined : 'traceback'}>
            <Value text={rest} label="Full error" />
          </div>
        )
      )}
      {error.detailsText && <Value text={error.detailsText} label="Error details" />}
    </>
  );
}
