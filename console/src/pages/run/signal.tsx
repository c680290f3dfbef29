// Sends a signal to a run's steps, or to the waitpoint at which the run is suspended.
import { useState } from 'preact/hooks';
import { call, encodeBase64 } from '../../api/http';
import { may, storeUserName } from '../../api/session';
import type { Execution } from '../../api/types';
import { count } from '../../lib/format';
import { isJson } from '../../lib/json';
import { Dialog, Field, type Submit } from '../../ui/actions';
import { NameField } from '../../ui/name-field';
import type { RunData } from './data';
import { takesRequest } from './waits';

const NAMES_LISTED = 5;

/** A signal to a waitpoint needs the waitpoint's token, which only `admin` can read. */
export const maySignal = (execution: Execution) => !execution.current_waitpoint_id || may('admin');

interface Signal {
  name: string;
  payload: string | undefined;
  sender: string;
  idempotency_key: string;
}

async function signalWaitpoint(execution: Execution, { name, payload, sender, idempotency_key }: Signal) {
  const { execution_id } = execution;
  type Waitpoint = { waitpoint_id: string; required_signal_names: string[] };
  const { entries } = await call<{ entries: Waitpoint[] }>('list_pending_waitpoints', { execution_id });
  const named = entries.find((waitpoint) => waitpoint.required_signal_names.includes(name));
  const waitpoint_id = named?.waitpoint_id ?? execution.current_waitpoint_id;
  const partition = execution_id.slice(0, execution_id.indexOf('}') + 1);
  const found = await call<{ token?: string } | null>('read_waitpoint_token', { partition, waitpoint_id });
  if (!found?.token) throw new Error('The run is no longer waiting for this signal.');
  const { Accepted } = await call<{ Accepted?: { effect: string } }>('deliver_signal', {
    execution_id,
    waitpoint_id,
    waitpoint_token: found.token,
    signal_name: name,
    payload,
    source_type: 'operator',
    source_identity: sender,
    idempotency_key,
  });
  if (!Accepted || Accepted.effect === 'resume_condition_satisfied') return 'Signal sent';
  return `Signal sent. The run is waiting for ${Accepted.effect.startsWith('appended') ? 'more responses' : 'a different signal'}.`;
}

/** A wait for several messages has a label such as `add | remove | request total`. */
function signalNames({ signal = '' }: { signal?: string }): string[] {
  return signal.split(' | ').filter((name) => !name.startsWith('request '));
}

export function SignalDialog({ data: { execution, steps, hasMoreSteps } }: { data: RunData }) {
  const waits = steps.filter((step) => step.status === 'waiting' && step.signal && !takesRequest(step));
  const awaited = [...new Set(waits.flatMap(signalNames))];
  const [name, setName] = useState(waits.filter((step) => !step.question).flatMap(signalNames)[0] ?? '');
  const isEarly = name !== '' && !execution.current_waitpoint_id && !hasMoreSteps && !awaited.includes(name);
  const send: Submit = async (field, idempotency_key) => {
    const text = field('payload');
    if (text && !field('plain') && !isJson(text))
      throw new Error('The payload is not valid JSON. Check its quotes and commas, or send it as plain text.');
    const by = field('by').trim();
    storeUserName(by);
    const signal = { name, payload: encodeBase64(text) || undefined, sender: by || 'console', idempotency_key };
    if (execution.current_waitpoint_id) return signalWaitpoint(execution, signal);
    const outcome = await call('send_signal', { execution_id: execution.execution_id, ...signal });
    return outcome === 'Accepted' ? `No step is waiting for “${name}”, so the signal was only stored.` : 'Signal sent';
  };
  const others = awaited.length > NAMES_LISTED ? ` and ${count(awaited.length - NAMES_LISTED)} more` : '';
  return (
    <Dialog title="Send a signal" confirm={isEarly ? 'Store for later' : 'Send'} onSubmit={send}>
      <Field label="Signal name">
        <input value={name} onInput={(event) => setName(event.currentTarget.value)} required />
      </Field>
      {isEarly && (
        <p class="warning">
          No step is waiting for “{name}”, so the signal has no effect until one does.
          {awaited.length > 0 && ` The run is waiting for: ${awaited.slice(0, NAMES_LISTED).join(', ')}${others}.`}
        </p>
      )}
      <Field label="Payload" hint="optional, JSON">
        <textarea name="payload" rows={4} />
      </Field>
      <label class="checkbox">
        <input type="checkbox" name="plain" />
        Send as plain text
      </label>
      <NameField hint="optional" />
    </Dialog>
  );
}
