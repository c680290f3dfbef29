import { render } from 'preact';
import { loadScopes, type ApiError } from './api/http';
import { followChanges, sleep } from './api/live';
import { needsLogin, scopes, signInProblem, storedToken, takeTokenFromUrl } from './api/session';
import { App } from './app';
import { syncRoute } from './lib/route';
import { revealHiddenEverywhere } from './lib/text';
import './styles/base.css';
import './styles/frame.css';
import './styles/components.css';
import './styles/table.css';
import './styles/pages.css';

async function connect() {
  while (!scopes.value && !needsLogin.value && !signInProblem.value) {
    const hadToken = Boolean(storedToken());
    await loadScopes().catch(async ({ status, message }: ApiError) => {
      if (status === 403) signInProblem.value = `Access denied: ${message}`;
      // The rejected token is gone now, and a proxy may have signed the user in.
      else if (status === 401 && hadToken) await loadScopes().catch(() => {});
      else await sleep(2000);
    });
  }
}

takeTokenFromUrl();
syncRoute();
revealHiddenEverywhere();
followChanges();
render(<App />, document.getElementById('app')!);
void connect();
