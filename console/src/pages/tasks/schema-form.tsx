// Form fields for a task's input schema. A field that has no simple control takes JSON.
import type { Schema } from '../../api/types';
import { isJson, joinFields } from '../../lib/json';
import { Field } from '../../ui/actions';

export interface InputField {
  name: string;
  schema: Schema;
  required: boolean;
  nullable: boolean;
}

const EXAMPLES: Record<string, string> = {
  array: '[]',
  object: '{}',
  date: '2030-01-31',
  time: '09:00:00',
  'date-time': '2030-01-31T09:00:00Z',
};

/** Returns null if the schema doesn't describe an object's fields. */
export function fieldsOf(schema: Schema | undefined): InputField[] | null {
  if (!schema?.properties || typeof schema.properties !== 'object') return null;
  return Object.entries(schema.properties).map(([name, property]) => {
    const choices = Array.isArray(property?.anyOf) ? property.anyOf : [property];
    const others = choices.filter((choice) => choice?.type !== 'null');
    return {
      name,
      schema: (others.length === 1 && others[0]) || {},
      required: Array.isArray(schema.required) && schema.required.includes(name),
      nullable: others.length < choices.length,
    };
  });
}

const optionsOf = (schema: Schema) =>
  Array.isArray(schema.enum) ? schema.enum : schema.type === 'boolean' ? [true, false] : null;

export function SchemaField({ field }: { field: InputField }) {
  const { name, schema } = field;
  const options = optionsOf(schema);
  const isScalar = ['string', 'integer', 'number'].includes(schema.type ?? '');
  const kind = options ? '' : isScalar ? (schema.contentEncoding ?? schema.format ?? schema.type) : 'JSON';
  const hint = [kind, (!field.required || field.nullable) && 'optional', schema.description].filter(Boolean).join(', ');
  const control = { name: `input.${name}`, placeholder: EXAMPLES[schema.format ?? schema.type ?? ''] };
  return (
    <Field label={name} hint={hint}>
      {options ? (
        <select name={control.name}>
          <option value="" label={field.required && !field.nullable ? 'Choose…' : '–'} />
          {options.map((option) => (
            <option value={JSON.stringify(option)}>
              {typeof option === 'string' ? option : JSON.stringify(option)}
            </option>
          ))}
        </select>
      ) : isScalar ? (
        <input {...control} autocomplete="off" />
      ) : (
        <textarea {...control} rows={2} spellcheck={false} />
      )}
    </Field>
  );
}

function jsonOf({ name, schema, required, nullable }: InputField, text: string): string | undefined {
  if (!text && !required) return undefined;
  if (!text && nullable) return 'null';
  if (!text) throw new Error(`Enter a value for ${name}.`);
  if (schema.type === 'string' && !optionsOf(schema)) return JSON.stringify(text);
  const invalid = (expected: string) => new Error(`Invalid value “${text}” for ${name}. Enter ${expected}.`);
  if (schema.type === 'integer' && !/^-?(0|[1-9]\d*)$/.test(text.trim())) throw invalid('a whole number');
  if (schema.type === 'number' && !(isJson(text) && typeof JSON.parse(text) === 'number')) throw invalid('a number');
  if (!isJson(text)) throw invalid('JSON, with strings in double quotes');
  return text.trim();
}

/** Returns the input as JSON text, or throws an error that names the invalid field. */
export const readFields = (fields: InputField[], read: (name: string) => string) =>
  joinFields(
    fields.flatMap((field) => {
      const json = jsonOf(field, read(`input.${field.name}`));
      return json === undefined ? [] : [[field.name, json]];
    }),
  );
