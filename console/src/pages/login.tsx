import type { TargetedSubmitEvent } from 'preact';
import { useState } from 'preact/hooks';
import { ApiError, loadScopes } from '../api/http';
import { logoutReason, SESSION_HOURS, storeToken } from '../api/session';
import { Field } from '../ui/actions';
import { Icon } from '../ui/icon';
import { Alert } from '../ui/layout';

const INVALID = 'Invalid token. Check it and try again.';

export const SignInProblemPage = ({ problem }: { problem: string }) => (
  <main class="login">
    <div class="card">
      <h1 class="brand">
        <Icon name="logo" />
        FlowFabric
      </h1>
      <Alert>{problem}</Alert>
      <button class="primary" onClick={() => location.reload()}>
        Reload
      </button>
    </div>
  </main>
);

export function LoginPage() {
  const [error, setError] = useState(logoutReason.value);
  const submit = async (event: TargetedSubmitEvent<HTMLFormElement>) => {
    event.preventDefault();
    const token = (new FormData(event.currentTarget).get('token') as string).trim();
    if (/[^ -~]/.test(token)) return setError(INVALID); // can't be sent in a header
    storeToken(token);
    await loadScopes().catch((failure: ApiError) => setError(failure.status === 401 ? INVALID : failure.message));
  };
  return (
    <main class="login">
      <form class="card" onSubmit={submit}>
        <h1 class="brand">
          <Icon name="logo" />
          FlowFabric
        </h1>
        <Field label="API token">
          <input name="token" type="password" autocomplete="current-password" required autofocus />
        </Field>
        {error && <Alert>{error}</Alert>}
        <button class="primary">Log in</button>
        <p class="muted">You stay logged in for {SESSION_HOURS} hours, in all tabs of this browser.</p>
      </form>
    </main>
  );
}
