import { render } from 'preact';
import { loadScopes } from './api/http';
import { followChanges, sleep } from './api/live';
import { needsLogin, scopes, takeTokenFromUrl } from './api/session';
import { App } from './app';
import { syncRoute } from './lib/route';
import { revealHiddenEverywhere } from './lib/text';
import './styles/base.css';
import './styles/frame.css';
import './styles/components.css';
import './styles/table.css';
import './styles/pages.css';

async function connect() {
  while (!scopes.value && !needsLogin.value) await loadScopes().catch(() => sleep(2000));
}

takeTokenFromUrl();
syncRoute();
revealHiddenEverywhere();
followChanges();
render(<App />, document.getElementById('app')!);
void connect();
