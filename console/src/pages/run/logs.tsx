// A run's logs, followed live. Of a very long log, the page keeps the end.
import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { call } from '../../api/http';
import { usePolling } from '../../api/live';
import type { Run } from '../../api/types';
import { labelEncrypted } from '../../lib/encrypted';
import { count, plural } from '../../lib/format';
import { isFinished } from '../../lib/status';
import { parseAnsi } from '../../lib/text';
import { showError } from '../../ui/actions';
import { Card, Empty, Note } from '../../ui/layout';
import { formatTime } from '../../ui/time';
import type { RunData } from './data';

const MAX_LINES = 2000;
const MAX_LINE_LENGTH = 4000;
const FRAMES_PER_REQUEST = 1000;
const POLL_MS = 700;
const ATTEMPTS_LOADED = 20;

interface LogLine {
  number: number;
  at: number;
  attempt: number;
  text: string;
}

interface Frame {
  id: string;
  ts: number;
  payload?: string;
  encoding: string;
}

interface Cursor {
  attempt: number;
  after: string;
}

const frameText = (frame: Frame) => (frame.encoding === 'utf8' ? (frame.payload ?? '') : '[binary data]\n');

/** Yields the frames from `cursor` to the end of attempt `last`, and advances the cursor. */
async function* readFrames(execution_id: string, cursor: Cursor, last: number, abort?: AbortSignal) {
  for (;;) {
    const args = { execution_id, attempt_index: cursor.attempt, after: cursor.after, count_limit: FRAMES_PER_REQUEST };
    const frames = (await call<{ frames: Frame[] } | null>('tail_stream', args, abort))?.frames ?? [];
    if (frames.length) {
      cursor.after = frames.at(-1)!.id;
      yield frames;
    } else if (cursor.attempt < last) {
      Object.assign(cursor, { attempt: cursor.attempt + 1, after: '0-0' });
    } else {
      return;
    }
  }
}

/** A frame can hold many lines, or a part of one. */
function appendFrames(lines: LogLine[], frames: Frame[], attempt: number): LogLine[] {
  const all = [...lines];
  for (const frame of frames) {
    for (const text of labelEncrypted(frameText(frame)).match(/[^\n]*\n|[^\n]+/g) ?? []) {
      const last = all.at(-1);
      if (last?.attempt === attempt && !last.text.endsWith('\n') && last.text.length < MAX_LINE_LENGTH)
        all[all.length - 1] = { ...last, text: last.text + text };
      else all.push({ number: (last?.number ?? 0) + 1, at: frame.ts, attempt, text });
    }
  }
  return all.slice(-MAX_LINES);
}

export function useLogs({ run, attempts }: RunData) {
  const [lines, setLines] = useState<LogLine[]>([]);
  const lastAttempt = attempts.at(-1)?.attempt_index ?? -1;
  const [firstAttempt] = useState(Math.max(0, lastAttempt - ATTEMPTS_LOADED + 1));
  const cursor = useRef({ attempt: firstAttempt, after: '0-0' }).current;
  usePolling(`${lastAttempt} ${run.status}`, POLL_MS, async (abort) => {
    if (lastAttempt < 0) return true;
    for await (const frames of readFrames(run.id, cursor, lastAttempt, abort)) {
      const { attempt } = cursor;
      setLines((old) => appendFrames(old, frames, attempt));
    }
    return isFinished(run.status);
  });
  return { lines, lastAttempt, isPartial: firstAttempt > 0 || lines[0]?.number > 1 };
}

export type LoadedLogs = ReturnType<typeof useLogs>;

/** Stays scrolled to the end as content arrives, unless the reader has scrolled up. */
export function FollowingBox({ label, children }: { label: string; children: ComponentChildren }) {
  const box = useRef<HTMLDivElement>(null);
  const atEnd = useRef(true);
  useLayoutEffect(() => void (atEnd.current && box.current!.scrollTo(0, box.current!.scrollHeight)));
  const onScroll = () => {
    const { scrollHeight, scrollTop, clientHeight } = box.current!;
    atEnd.current = scrollHeight - scrollTop - clientHeight < 20;
  };
  return (
    <div class="log" ref={box} onScroll={onScroll} tabIndex={0} role="group" aria-label={label}>
      {children}
    </div>
  );
}

export const LogView = ({ lines, label }: { lines: LogLine[]; label: string }) => (
  <FollowingBox label={label}>
    {lines.map((line, i) => (
      <div key={line.number}>
        {lines.at(-1)!.attempt > 0 && line.attempt !== lines[i - 1]?.attempt && <b>Attempt {line.attempt + 1}</b>}
        <time title={line.at ? formatTime(line.at, 'full') : undefined}>{formatTime(line.at, 'millisecond')}</time>
        <span>
          {parseAnsi(line.text.trimEnd().slice(0, 2 * MAX_LINE_LENGTH)).map((span) => (
            <span class={span.class}>{span.text}</span>
          ))}
          {line.text.trimEnd().length > 2 * MAX_LINE_LENGTH && <i> (cut here; download the log for the whole line)</i>}
        </span>
      </div>
    ))}
  </FollowingBox>
);

export const LiveBadge = () => <span class="live">Live</span>;

async function downloadLogs(id: string, lastAttempt: number) {
  const parts: string[] = [];
  for await (const frames of readFrames(id, { attempt: 0, after: '0-0' }, lastAttempt))
    parts.push(frames.map(frameText).join(''));
  const href = URL.createObjectURL(new Blob(parts, { type: 'text/plain' }));
  Object.assign(document.createElement('a'), { href, download: `${id}.log` }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

export function Logs({ run, lines, lastAttempt, isPartial }: { run: Run } & LoadedLogs) {
  const [search, setSearch] = useState('');
  const matches = lines.filter((line) => line.text.toLowerCase().includes(search.toLowerCase()));
  const download = () => downloadLogs(run.id, lastAttempt).catch(showError);
  const tools = (
    <>
      {run.status === 'running' && <LiveBadge />}
      {search && <span class="muted">{plural(matches.length, 'line')}</span>}
      <input
        type="search"
        aria-label="Search logs"
        placeholder="Search logs"
        onInput={(event) => setSearch(event.currentTarget.value)}
      />
      <button onClick={download}>Download</button>
    </>
  );
  return (
    <Card title="Logs" tools={tools}>
      {matches.length ? <LogView lines={matches} label="Log lines" /> : <Empty>No matching lines.</Empty>}
      {isPartial && (
        <Note>Showing and searching the last {count(lines.length)} lines. Download the log for all of it.</Note>
      )}
    </Card>
  );
}
