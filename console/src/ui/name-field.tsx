import { signedInUser, userName } from '../api/session';
import { Field } from './actions';

/** The form field `by`. A signed-in user is not asked for a name. */
export const NameField = ({ hint }: { hint?: string }) =>
  signedInUser() ? (
    <input type="hidden" name="by" value={userName()} />
  ) : (
    <Field label="Your name" hint={hint}>
      <input name="by" defaultValue={userName()} />
    </Field>
  );
