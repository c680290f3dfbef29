// The frame around every page: navigation, search, login and messages.
import type { FunctionComponent } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { connectionLost } from './api/http';
import { overview } from './api/live';
import { describeAccess, logOut, may, needsLogin, scopes, storedToken } from './api/session';
import { atLeast } from './lib/format';
import { link, route } from './lib/route';
import { ApprovalsPage } from './pages/approvals';
import { EventPage } from './pages/events/event';
import { EventsPage } from './pages/events/list';
import { FlowPage } from './pages/flows/flow';
import { FlowsPage } from './pages/flows/list';
import { LoginPage } from './pages/login';
import { OverviewPage } from './pages/overview';
import { QueuesPage } from './pages/queues/page';
import { RunPage } from './pages/run/page';
import { RunsPage } from './pages/runs/page';
import { SchedulesPage } from './pages/schedules';
import { SystemPage } from './pages/system';
import { TasksPage } from './pages/tasks/list';
import { TaskPage } from './pages/tasks/task';
import { WorkersPage } from './pages/workers';
import { closeDialog, DialogHost, Toast } from './ui/actions';
import { Icon, type IconName } from './ui/icon';
import { Alert, Page } from './ui/layout';
import { SearchBox } from './ui/search';
import { TimePreference } from './ui/time';

interface Section {
  path: string;
  list: FunctionComponent;
  /** The page for `#/path/subject`. */
  detail?: FunctionComponent;
  menu?: [label: string, icon: IconName];
}

const SECTIONS: Section[] = [
  { path: '', list: OverviewPage, menu: ['Overview', 'chart'] },
  { path: 'runs', list: RunsPage, detail: RunPage, menu: ['Runs', 'list'] },
  { path: 'tasks', list: TasksPage, detail: TaskPage, menu: ['Tasks', 'code'] },
  { path: 'approvals', list: ApprovalsPage, menu: ['Approvals', 'approval'] },
  { path: 'events', list: EventsPage, detail: EventPage, menu: ['Events', 'bell'] },
  { path: 'schedules', list: SchedulesPage, menu: ['Schedules', 'calendar'] },
  { path: 'queues', list: QueuesPage, menu: ['Queues & limits', 'layers'] },
  { path: 'workers', list: WorkersPage, menu: ['Workers', 'server'] },
  { path: 'system', list: SystemPage, menu: ['System', 'pulse'] },
  { path: 'flows', list: FlowsPage, detail: FlowPage },
];

function Navigation() {
  const current = route.value.page === 'flows' ? 'runs' : route.value.page;
  const { approvals_count: pending = 0, more_approvals: more } = overview.value?.attention ?? {};
  return (
    <nav aria-label="Main">
      {SECTIONS.map(
        ({ path, menu }) =>
          menu && (
            <a key={path} href={link(path)} aria-current={path === current ? 'page' : undefined}>
              <Icon name={menu[1]} />
              {menu[0]} {path === 'approvals' && pending > 0 && <span class="count">{atLeast(pending, more)}</span>}
            </a>
          ),
      )}
    </nav>
  );
}

const NotFoundPage = () => (
  <Page title="Page not found">
    <Alert>
      There is no page at “{location.hash.slice(1)}”. Go to the <a href={link('')}>overview</a>, or search for a run.
    </Alert>
  </Page>
);

const NoAccessPage = () => (
  <Page title="No access">
    <Alert>
      The console needs the scope read, and this token has only {scopes.value?.join(', ')}. Log out, and then log in
      with a token that has the role viewer, operator or administrator.
    </Alert>
  </Page>
);

function Frame() {
  const { page, subject } = route.value;
  const section = SECTIONS.find(({ path }) => path === page);
  const Content = may('read') ? ((subject ? section?.detail : section?.list) ?? NotFoundPage) : NoAccessPage;
  const isFirstPage = useRef(true);
  const focusHeading = () => document.querySelector('h1')?.focus({ preventScroll: true });
  useEffect(() => {
    if (!isFirstPage.current && !document.activeElement?.closest('.search')) focusHeading();
    isFirstPage.current = false;
    scrollTo(0, 0);
    return closeDialog;
  }, [page, subject]);
  return (
    <div class="frame">
      <header class="masthead">
        <button class="skip" onClick={focusHeading}>
          Skip to content
        </button>
        <a class="brand" href={link('')}>
          <Icon name="logo" />
          <span>FlowFabric</span>
        </a>
        <SearchBox />
      </header>
      <Navigation />
      <main key={`${page}/${subject}`}>
        <Content />
      </main>
      <footer class="preferences">
        {storedToken() && <p>{describeAccess()}</p>}
        <TimePreference />
        {storedToken() && <button onClick={logOut}>Log out</button>}
      </footer>
      <DialogHost />
    </div>
  );
}

export const App = () => (
  <>
    {connectionLost.value && (
      <p class="connection-lost" role="alert">
        Connection lost. Reconnecting…
      </p>
    )}
    {needsLogin.value ? <LoginPage /> : scopes.value && <Frame />}
    <Toast />
  </>
);
