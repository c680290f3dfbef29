// Starts a run, either from a form built from the task's input schema or from the edited input of another run.
import { useState } from 'preact/hooks';
import { post } from '../../api/http';
import { REFRESH, useQuery } from '../../api/live';
import { findTask } from '../../api/runs';
import type { RunDetails } from '../../api/types';
import { labelEncrypted } from '../../lib/encrypted';
import { runName } from '../../lib/format';
import { isJson, joinFields } from '../../lib/json';
import { navigate, runLink } from '../../lib/route';
import { Dialog, Field, type Submit } from '../../ui/actions';
import { Loaded } from '../../ui/layout';
import { prettyPrint } from '../../ui/value';
import type { Payload } from '../run/data';
import { fieldsOf, readFields, SchemaField } from './schema-form';

interface Original {
  run: RunDetails;
  input: Payload;
}

/** The copy keeps what decides where and when the original ran. Its retries and timeouts are the task's. */
function settingsOf({ queue, tags, priority, limits, derived_limits, share }: RunDetails) {
  const given = limits?.filter((limit) => !derived_limits?.includes(limit)); // the new input has its own
  return { queue: queue === 'default' ? undefined : queue, tags, priority, limits: given?.length && given, share };
}

function readEditor(text: string, asJson: boolean): [name: string, json: string][] {
  if (!asJson) return [['text', JSON.stringify(text)]];
  if (!text.trim()) return [];
  if (!isJson(text)) throw new Error('The input is not valid JSON. Enter a value such as {"order": 7}.');
  return [['input', text]];
}

export function StartRunDialog({ task, original }: { task: string; original?: Original }) {
  const definition = useQuery(task, (abort) => findTask(task, abort), REFRESH.onAction);
  const [useEditor, setUseEditor] = useState(Boolean(original));
  const schemaFields = fieldsOf(definition.data?.input_schema);
  const fields = useEditor ? null : schemaFields;
  const asJson = original?.input.isJson ?? true;
  const initial = original?.input.text ?? '';

  const submit: Submit = async (field, request_id) => {
    const key = field('key').trim() || undefined;
    const settings = { task, key, request_id, check_input: true, ...(original && settingsOf(original.run)) };
    const bodyFields = [
      ...Object.entries(settings).flatMap<[string, string]>(([name, value]) =>
        value ? [[name, JSON.stringify(value)]] : [],
      ),
      ...(fields ? [['input', readFields(fields, field)] as [string, string]] : readEditor(field('input'), asJson)),
    ];
    const { id, created } = await post<{ id: string; created: boolean }>('v1/runs', joinFields(bodyFields));
    // A new run gets the request's ID, by which a repeated request recognizes its own run.
    if (!created && key && !id.endsWith(request_id))
      throw new Error(`A run of ${task} already has the key “${key}”. Enter another key, or none.`);
    navigate(runLink(id));
    return `Started a run of ${task}`;
  };

  return (
    <Dialog
      title={original ? `Rerun ${runName(original.run)} with edited input` : `Start a run of ${task}`}
      confirm="Start run"
      disabled={definition.data === undefined}
      onSubmit={submit}
    >
      {original && (
        <p class="warning">This starts a new run. Every step runs again, and the original run is not changed.</p>
      )}
      {labelEncrypted(initial) !== initial && (
        <p class="warning">The input is encrypted. If you replace it, the new input is stored unencrypted.</p>
      )}
      <Loaded query={definition}>
        {() =>
          fields ? (
            fields.map((field) => <SchemaField key={field.name} field={field} />)
          ) : (
            <Field label="Input" hint={asJson ? 'JSON' : 'text'}>
              <textarea
                name="input"
                rows={8}
                spellcheck={false}
                defaultValue={asJson ? prettyPrint(initial) : initial}
              />
            </Field>
          )
        }
      </Loaded>
      {schemaFields && !original && (
        <label class="checkbox">
          <input type="checkbox" checked={useEditor} onChange={() => setUseEditor(!useEditor)} />
          Enter the input as JSON
        </label>
      )}
      {definition.data !== undefined && (
        <Field label="Run key" hint="optional, makes the run easy to find">
          <input name="key" autocomplete="off" />
        </Field>
      )}
    </Dialog>
  );
}
