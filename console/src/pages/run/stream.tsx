// The events that a run emits, followed live. Consecutive strings from one step are joined, as a chat would show them.
import { useRef, useState } from 'preact/hooks';
import { call, readLines } from '../../api/http';
import { usePolling } from '../../api/live';
import { runPath } from '../../api/runs';
import type { Run } from '../../api/types';
import { labelEncrypted } from '../../lib/encrypted';
import { count, stepName } from '../../lib/format';
import { rawFields } from '../../lib/json';
import { isFinished } from '../../lib/status';
import { Card, Note } from '../../ui/layout';
import { FollowingBox, LiveBadge } from './logs';

const MAX_EVENTS = 5000;
const MAX_CHARACTERS = 300_000;

interface StreamEvent {
  id: number;
  source: string;
  text: string;
  isString: boolean;
}

/** An event as the server sends it. A reset discards the events that an earlier attempt of the step emitted. */
interface Message {
  id: number;
  step?: string;
  key?: string;
  value?: unknown;
  reset?: boolean;
  discard_from?: number;
}

function applyLines(previous: StreamEvent[], lines: string[]): StreamEvent[] {
  let events = [...previous];
  for (const json of lines) {
    const { id, step = '', key, value, reset, discard_from = 0 } = JSON.parse(json) as Message;
    const source = stepName({ name: step, key });
    const isString = typeof value === 'string';
    if (reset) events = events.filter((event) => event.source !== source || event.id < discard_from);
    else
      events.push({
        id,
        source,
        isString,
        text: isString ? value : labelEncrypted(rawFields(json).get('value') ?? 'null'),
      });
  }
  let size = 0;
  const overflow = events.findLastIndex((event) => (size += event.text.length) > MAX_CHARACTERS);
  return events.slice(overflow + 1).slice(-MAX_EVENTS);
}

function joinStrings(events: StreamEvent[]): StreamEvent[] {
  const blocks: StreamEvent[] = [];
  for (const event of events) {
    const last = blocks.at(-1);
    if (last?.isString && event.isString && last.source === event.source) last.text += event.text;
    else blocks.push({ ...event });
  }
  return blocks;
}

export function Stream({ run }: { run: Run }) {
  const [events, setEvents] = useState<StreamEvent[]>([]);
  const lastId = useRef(0);
  const finished = isFinished(run.status);
  usePolling(`${finished}`, 1000, async (abort) => {
    // Most runs emit nothing, so hold a connection only once there is an event.
    const args = { execution_id: run.id, limit: 1 };
    if (!lastId.current && !(await call<{ events: unknown[] }>('read_run_stream', args, abort)).events.length)
      return finished;
    for await (const lines of readLines(`${runPath(run.id)}/stream?after=${lastId.current}`, abort)) {
      const data = lines.filter((line) => line.startsWith('data: {"id"')).map((line) => line.slice('data: '.length));
      if (data.length) lastId.current = (JSON.parse(data.at(-1)!) as Message).id;
      if (data.length) setEvents((old) => applyLines(old, data));
      if (lines.includes('event: end')) return finished;
    }
  });
  if (!lastId.current) return null;
  const blocks = joinStrings(events);
  const isPartial =
    events.length === MAX_EVENTS || blocks.reduce((sum, { text }) => sum + text.length, 0) > MAX_CHARACTERS - 65_536;
  return (
    <Card title="Stream" tools={!finished && <LiveBadge />}>
      <FollowingBox label="Stream events">
        {blocks.map((block, i) => (
          <div key={block.id}>
            {block.source && block.source !== blocks[i - 1]?.source && <b>{block.source}</b>}
            <span>{block.text}</span>
          </div>
        ))}
      </FollowingBox>
      {isPartial && (
        <Note>
          Showing the last {count(events.length)} events. For all events, run <code>ff stream {run.id}</code>.
        </Note>
      )}
    </Card>
  );
}
