// The frame around every page: navigation, search, login and messages.
import type { FunctionComponent } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { connectionLost } from './api/http';
import { isBehind, overview, storeProblem } from './api/live';
import { describeAccess, identity, isUnlimited, logOut, may, mayReadAudit, needsLogin } from './api/session';
import { scopes, signedInUser, signInProblem, storedToken } from './api/session';
import { atLeast } from './lib/format';
import { link, route } from './lib/route';
import { ApprovalsPage } from './pages/approvals';
import { AuditPage } from './pages/audit';
import { EventPage } from './pages/events/event';
import { EventsPage } from './pages/events/list';
import { FlowPage } from './pages/flows/flow';
import { FlowsPage } from './pages/flows/list';
import { LoginPage, SignInProblemPage } from './pages/login';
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
import { ShardAlert } from './ui/shard-alert';
import { SearchBox } from './ui/search';
import { StoreAlert } from './ui/store-alert';
import { TimePreference } from './ui/time';

interface Section {
  path: string;
  list: FunctionComponent;
  /** The page for `#/path/subject`. */
  detail?: FunctionComponent;
  menu?: [label: string, icon: IconName];
  /** Whether the user may open it. By default, every reader may. */
  isAllowed?: () => boolean;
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
  { path: 'audit', list: AuditPage, menu: ['Audit log', 'shield'], isAllowed: mayReadAudit },
  { path: 'system', list: SystemPage, menu: ['System', 'pulse'], isAllowed: isUnlimited },
  { path: 'flows', list: FlowsPage, detail: FlowPage, isAllowed: isUnlimited },
];

function Navigation() {
  const current = route.value.page === 'flows' ? 'runs' : route.value.page;
  const { approvals_count: pending = 0, more_approvals: more } = overview.value?.attention ?? {};
  return (
    <nav aria-label="Main">
      {SECTIONS.map(
        ({ path, menu, isAllowed }) =>
          menu &&
          isAllowed?.() !== false && (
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
      {signedInUser()
        ? 'The console needs the scope read, and none of your groups has it. Ask an administrator for access.'
        : `The console needs the scope read, and this token has only ${scopes.value?.join(', ')}. Log out, and then log in ` +
          'with a token that has the role viewer, operator or administrator.'}
    </Alert>
  </Page>
);

const RestrictedPage = () => (
  <Page title="No access">
    <Alert>
      {isUnlimited()
        ? 'This page needs the administrator role.'
        : 'This page covers the whole store, and your access is limited to certain tasks or queues.'}
    </Alert>
  </Page>
);

function choosePage(page: string, subject: string): FunctionComponent {
  const section = SECTIONS.find(({ path }) => path === page);
  if (!may('read')) return NoAccessPage;
  if (section?.isAllowed?.() === false) return RestrictedPage;
  return (subject ? section?.detail : section?.list) ?? NotFoundPage;
}

function Account() {
  const name = signedInUser() ?? identity.value?.actor;
  return (
    <p class="account">
      <strong class="truncate" title={name}>
        {name}
      </strong>
      <span>
        {describeAccess()}
        {!isUnlimited() && ' (limited)'}
      </span>
    </p>
  );
}

function Frame() {
  const { page, subject } = route.value;
  const Content = choosePage(page, subject);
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
        {may('read') && isUnlimited() && <ShardAlert />}
        {storeProblem.value && <StoreAlert />}
        <Content />
      </main>
      <footer class="preferences">
        {(storedToken() || signedInUser()) && <Account />}
        <TimePreference />
        {storedToken() && !signedInUser() && <button onClick={() => logOut()}>Log out</button>}
      </footer>
      <DialogHost />
      <Toast />
    </div>
  );
}

export const App = () => (
  <>
    {(connectionLost.value || (isBehind.value && !needsLogin.value)) && (
      <p class="connection-lost" role="alert">
        {connectionLost.value
          ? 'Connection lost. Reconnecting…'
          : 'Updates are delayed, so this page may be out of date.'}
      </p>
    )}
    {signInProblem.value ? (
      <SignInProblemPage problem={signInProblem.value} />
    ) : needsLogin.value ? (
      <LoginPage />
    ) : (
      scopes.value && <Frame />
    )}
  </>
);
