// Sends a signal to a run's steps, or to the waitpoint at which the run is suspended.
import { useState } from 'preact/hooks';
import { call, encodeBase64 } from '../../api/http';
import { may, storeUserName } from '../../api/session';
import type { Execution } from '../../api/types';
import { Dialog, Field } from '../../ui/actions';
import { NameField } from '../../ui/name-field';
import { describeDelivery, type Delivery } from '../approve';
import type { RunData } from './data';
import { takesRequest } from './waits';

const NAMES_LISTED = 5;

/** A signal to a waitpoint needs the waitpoint's token, which only `admin` can read. */
export const maySignal = (execution: Execution) => !execution.current_waitpoint_id || may('admin');

async function signalWaitpoint(execution: Execution, name: string, payload: string | undefined, sender: string) {
  const { execution_id } = execution;
  type Waitpoint = { waitpoint_id: string; required_signal_names: string[] };
  const { entries } = await call<{ entries: Waitpoint[] }>('list_pending_waitpoints', { execution_id });
  const named = entries.find((waitpoint) => waitpoint.required_signal_names.includes(name));
  const waitpoint_id = named?.waitpoint_id ?? execution.current_waitpoint_id;
  const partition = execution_id.slice(0, execution_id.indexOf('}') + 1);
  const found = await call<{ token?: string } | null>('read_waitpoint_token', { partition, waitpoint_id });
  if (!found?.token) throw new Error('The run is no longer waiting for this signal.');
  const delivery = await call<Delivery>('deliver_signal', {
    execution_id,
    waitpoint_id,
    waitpoint_token: found.token,
    signal_name: name,
    payload,
    source_type: 'operator',
    source_identity: sender,
  });
  return describeDelivery('Signal sent', delivery);
}

/** A wait for several messages has a label such as `add | remove | request total`. */
function signalNames({ signal = '' }: { signal?: string }): string[] {
  return signal.split(' | ').filter((name) => !name.startsWith('request '));
}

export function SignalDialog({ data: { execution, steps } }: { data: RunData }) {
  const waits = steps.filter((step) => step.status === 'waiting' && step.signal && !takesRequest(step));
  const awaited = [...new Set(waits.flatMap(signalNames))];
  const [name, setName] = useState(waits.filter((step) => !step.question).flatMap(signalNames)[0] ?? '');
  const isEarly = name !== '' && !execution.current_waitpoint_id && !awaited.includes(name);
  const send = async (field: (name: string) => string) => {
    const payload = field('payload') ? encodeBase64(field('payload')) : undefined;
    const sender = field('by').trim() || 'console';
    storeUserName(field('by').trim());
    if (execution.current_waitpoint_id) return signalWaitpoint(execution, name, payload, sender);
    const outcome = await call('send_signal', {
      execution_id: execution.execution_id,
      name,
      payload,
      sender,
    });
    return outcome === 'Resumed' ? 'Signal sent' : `No step is waiting for “${name}”, so the signal was only stored.`;
  };
  return (
    <Dialog title="Send a signal" confirm={isEarly ? 'Store for later' : 'Send'} onSubmit={send}>
      <Field label="Signal name">
        <input value={name} onInput={(event) => setName(event.currentTarget.value)} required />
      </Field>
      {isEarly && (
        <p class="warning">
          No step is waiting for “{name}”, so the signal has no effect until one does.
          {awaited.length > 0 && ` The run is waiting for: ${awaited.slice(0, NAMES_LISTED).join(', ')}.`}
        </p>
      )}
      <Field label="Payload" hint="JSON or text">
        <textarea name="payload" rows={4} />
      </Field>
      <NameField hint="optional" />
    </Dialog>
  );
}
