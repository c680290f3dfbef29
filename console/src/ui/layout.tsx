// The building blocks of a page.
import type { ComponentChildren } from 'preact';
import { useEffect } from 'preact/hooks';
import { connectionLost } from '../api/http';
import { storeProblem, type Query } from '../api/live';
import { revealHidden } from '../lib/text';
import { Command } from './copy';

interface PageProps {
  title: string;
  breadcrumb?: ComponentChildren;
  badge?: ComponentChildren;
  actions?: ComponentChildren;
  /** The arguments of the ff command that shows the same. */
  command?: string[] | null;
  children: ComponentChildren;
}

export function Page({ title, breadcrumb, badge, actions, command, children }: PageProps) {
  useEffect(() => void (document.title = `${revealHidden(title)} · FlowFabric`), [title]);
  return (
    <>
      {breadcrumb && (
        <nav class="breadcrumb" aria-label="Breadcrumb">
          {breadcrumb}
        </nav>
      )}
      <div class="page-header">
        <h1 tabIndex={-1}>{title}</h1>
        {badge}
        {actions && <div class="actions">{actions}</div>}
      </div>
      {children}
      <Command args={command} />
    </>
  );
}

export function Card(props: { title: string; tools?: ComponentChildren; children: ComponentChildren }) {
  return (
    <section class="card" aria-label={props.title}>
      <header>
        <h2>{props.title}</h2>
        {props.tools && <div class="actions">{props.tools}</div>}
      </header>
      {props.children}
    </section>
  );
}

export const Empty = ({ children }: { children: ComponentChildren }) => <p class="empty">{children}</p>;
export const Note = ({ children }: { children: ComponentChildren }) => <p class="note">{children}</p>;

export const Alert = ({ children }: { children: ComponentChildren }) => (
  <p class="alert" role="alert">
    {children}
  </p>
);

export function Loaded<T>({ query, children }: { query: Query<T>; children: (data: T) => ComponentChildren }) {
  const { data, error } = query;
  return (
    <>
      {error && !connectionLost.value && error !== storeProblem.value && <Alert>{error}</Alert>}
      {data !== undefined ? children(data) : !error && <p class="empty loading">Loading…</p>}
    </>
  );
}

export type Fact = [name: string, value: ComponentChildren];

/** Facts without a value are left out. */
export const Facts = ({ facts }: { facts: Fact[] }) => (
  <dl class="facts">
    {facts
      .filter(([, value]) => value)
      .map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
  </dl>
);

export interface Tab {
  label: string;
  href: string;
  current: boolean;
  count?: string;
}

export const Tabs = ({ label, tabs, compact }: { label: string; tabs: Tab[]; compact?: boolean }) => (
  <nav class={compact ? 'segments' : 'tabs'} aria-label={label}>
    {tabs.map((tab) => (
      <a key={tab.label} href={tab.href} aria-current={tab.current || undefined}>
        {tab.label} {tab.count && <span class="count">{tab.count}</span>}
      </a>
    ))}
  </nav>
);

export const Pager = ({ first, next }: { first?: string; next?: string }) =>
  first || next ? (
    <div class="pager">
      {first && (
        <a class="button" href={first}>
          First page
        </a>
      )}
      {next && (
        <a class="button" href={next}>
          Next page
        </a>
      )}
    </div>
  ) : null;
