// Changes the input or the start time of a run.
import { useState } from 'preact/hooks';
import { editRun } from '../../api/runs';
import type { RunDetails } from '../../api/types';
import { serverNow } from '../../lib/clock';
import { labelEncrypted } from '../../lib/encrypted';
import { HOUR, runName, toLocalField } from '../../lib/format';
import { indentJson, isJson, joinFields } from '../../lib/json';
import { isFinished } from '../../lib/status';
import { ActionButton, Dialog, DialogButton, Field } from '../../ui/actions';
import { handledRun } from './after-failure';
import type { RunData } from './data';

/** A larger input would take too much of the request. */
const MAX_INPUT_COMPARED = 1_000_000;

const hasNotStarted = (run: RunDetails) => !isFinished(run.status) && !run.started_at;

const changeStart = (run: RunDetails, start: object) =>
  editRun(run.id, { ...start, previous_start_at: run.resumes_at ?? run.created_at });

function StartTimeDialog(props: { run: RunDetails }) {
  const [run] = useState(props.run); // as the dialog showed it
  const save = async (field: (name: string) => string) => {
    await changeStart(run, { start_at: new Date(field('start')).toISOString() });
    return 'Start time changed';
  };
  return (
    <Dialog title={`Change the start time of ${runName(run)}`} confirm="Change start time" onSubmit={save}>
      <Field label="Start time" hint={Intl.DateTimeFormat().resolvedOptions().timeZone}>
        <input
          name="start"
          type="datetime-local"
          max="9999-01-01T00:00"
          defaultValue={toLocalField(run.resumes_at ?? serverNow() + HOUR)}
          required
        />
      </Field>
      <p>A time in the past means now. The run's expiry and deadline don't change.</p>
    </Dialog>
  );
}

export function StartButtons({ run }: { run: RunDetails }) {
  if (!hasNotStarted(run) || handledRun(run)) return null;
  return (
    <>
      <DialogButton scope="operate" dialog={<StartTimeDialog run={run} />}>
        Change start time…
      </DialogButton>
      {run.status === 'scheduled' && (
        <ActionButton scope="operate" action={() => changeStart(run, { delay: '0s' })} done="The run is queued">
          Start now
        </ActionButton>
      )}
    </>
  );
}

function EditInputDialog({ data: { run, input } }: { data: RunData }) {
  const save = async (field: (name: string) => string) => {
    const text = field('input').replaceAll('\r\n', '\n');
    if (input.isJson && !isJson(text)) throw new Error('The input is not valid JSON. Check its quotes and commas.');
    const fields: [string, string][] = input.isJson
      ? [
          ['input', text],
          ['input_types', input.types ?? 'null'],
        ]
      : [['text', JSON.stringify(text)]];
    const shown = input.text ?? '';
    if (shown.length <= MAX_INPUT_COMPARED) fields.push(['previous_input', JSON.stringify(shown)]);
    await editRun(run.id, joinFields(fields));
    return isFinished(run.status) ? 'Input changed. Retry the run to use it.' : 'Input changed';
  };
  return (
    <Dialog title={`Edit the input of ${runName(run)}`} confirm="Save input" onSubmit={save}>
      <Field label="Input" hint={input.isJson ? 'JSON' : 'text'}>
        <textarea
          name="input"
          rows={10}
          spellcheck={false}
          defaultValue={input.isJson ? indentJson(input.text ?? 'null') : input.text!}
        />
      </Field>
      {isFinished(run.status) && <p>The next retry uses this input. Completed steps keep their saved results.</p>}
    </Dialog>
  );
}

/** The server decides which inputs can change. This only hides the button in the common cases. */
export function EditInputButton({ data }: { data: RunData }) {
  const { run, input } = data;
  const isReadable = input.text !== null && labelEncrypted(input.text ?? '') === (input.text ?? '');
  const mayChange = hasNotStarted(run) || (isFinished(run.status) && run.status !== 'completed');
  return isReadable && mayChange && !run.parent && !run.flow && !handledRun(run) ? (
    <DialogButton scope="operate" dialog={<EditInputDialog data={data} />}>
      Edit input…
    </DialogButton>
  ) : null;
}
