// Sends a signal to a run's steps, or to the waitpoint at which the run is suspended.
import { call, encodeBase64 } from '../../api/http';
import { may, storeUserName, userName } from '../../api/session';
import type { Execution } from '../../api/types';
import { Dialog, Field } from '../../ui/actions';
import { describeDelivery, type Delivery } from '../approve';
import type { RunData } from './data';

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

export function SignalDialog({ data: { execution, steps } }: { data: RunData }) {
  const awaited = steps.find((step) => step.status === 'waiting' && step.signal && !step.question)?.signal;
  const send = async (field: (name: string) => string) => {
    const payload = field('payload') ? encodeBase64(field('payload')) : undefined;
    const sender = field('by').trim() || 'console';
    storeUserName(field('by').trim());
    if (execution.current_waitpoint_id) return signalWaitpoint(execution, field('name'), payload, sender);
    const outcome = await call('send_signal', {
      execution_id: execution.execution_id,
      name: field('name'),
      payload,
      sender,
    });
    return outcome === 'Resumed' ? 'Signal sent' : 'Signal sent. It is stored until a step reads it.';
  };
  return (
    <Dialog title="Send a signal" confirm="Send" onSubmit={send}>
      <Field label="Signal name">
        <input name="name" defaultValue={awaited} required />
      </Field>
      <Field label="Payload" hint="JSON or text">
        <textarea name="payload" rows={4} />
      </Field>
      <Field label="Your name" hint="optional">
        <input name="by" defaultValue={userName()} />
      </Field>
    </Dialog>
  );
}
