// The search box, which is also the filter of the Runs page. It suggests filters, their values and matching runs.
import type { TargetedKeyboardEvent } from 'preact';
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { call, get } from '../api/http';
import { overview, REFRESH, sleep, useQuery } from '../api/live';
import { listRuns } from '../api/runs';
import type { Task } from '../api/types';
import { filterFromQuery, filterFromText, filterToText, formatTerm, TERMS } from '../lib/filter';
import { isRunId, runName, taskName } from '../lib/format';
import { navigate, route, runLink, runsLink } from '../lib/route';
import { displayStatus, STATUSES } from '../lib/status';
import { Icon } from './icon';
import { StatusIcon } from './status';

interface Suggestion {
  label: string;
  hint?: string;
  status?: string;
  /** Either opens a page, or replaces the last word. */
  href?: string;
  word?: string;
}

const MAX_SUGGESTIONS = 10;
const MAX_RUNS = 5;
const TYPING_PAUSE_MS = 120;
const AGES = ['15m', '1h', '24h', '7d'];

async function loadValues(abort: AbortSignal): Promise<Record<string, readonly (string | undefined)[]>> {
  const [{ tasks }, { lanes }, { runs }] = await Promise.all([
    get<{ tasks: Task[] }>('v1/tasks?limit=1000', abort),
    call<{ lanes: { lane_id: string }[] }>('list_lanes', { limit: 1000 }, abort),
    listRuns({}, 100, abort),
  ]);
  const incidents = overview.peek()?.incidents ?? [];
  return {
    task: [...tasks.map((task) => task.name), ...runs.map((run) => run.task)],
    status: STATUSES,
    dismissed: ['yes', 'no'],
    error: [...incidents.map((incident) => incident.error_type), ...runs.map((run) => (run.cause ?? run.error)?.type)],
    tag: runs.flatMap((run) => Object.entries(run.tags ?? {}).map((pair) => pair.join('='))),
    queue: lanes.map((lane) => lane.lane_id),
    limit: incidents.map((incident) => incident.limit),
    created: AGES,
    finished: AGES,
  };
}

function suggestTerms(word: string, values: Awaited<ReturnType<typeof loadValues>>): Suggestion[] {
  const typed = word.toLowerCase();
  const [, name, part = typed] = /^(\w+):"?(.*)/.exec(typed) ?? [];
  const names = Object.entries(TERMS)
    .filter(([term]) => !name && term.startsWith(typed))
    .map(([term, hint]) => ({ label: `${term}:`, word: `${term}:`, hint }));
  const terms = Object.entries(values)
    .filter(([term]) => (name ? term === name : part.length > 1))
    .flatMap(([term, all]) =>
      [...new Set(all)].flatMap((value) => (value?.toLowerCase().includes(part) ? formatTerm(term, value) : [])),
    );
  return [...names, ...terms.map((term) => ({ label: term, word: `${term} ` }))];
}

function useSuggestions(text: string, lastWord: string, enabled: boolean): Suggestion[] {
  const words = enabled && filterFromText(text).q === text.trim() ? text.trim() : '';
  const values = useQuery(`${enabled}`, async (abort) => (enabled ? loadValues(abort) : {}), REFRESH.onAction);
  const found = useQuery(
    words,
    async (abort) => {
      await sleep(TYPING_PAUSE_MS, abort);
      return words.length > 1 ? (await listRuns({ q: words }, MAX_RUNS, abort)).runs : [];
    },
    REFRESH.onAction,
  );
  const runs = (found.data ?? []).map((run) => ({
    label: runName(run),
    hint: run.key ? taskName(run) : run.id,
    status: displayStatus(run),
    href: runLink(run.id),
  }));
  return [...suggestTerms(lastWord, values.data ?? {}).slice(0, MAX_SUGGESTIONS - runs.length), ...runs];
}

function useSlashShortcut(focus: () => void) {
  useEffect(() => {
    const onKeyDown = (event: KeyboardEvent) => {
      if (event.key !== '/' || (event.target as Element).closest('input, textarea, select, dialog')) return;
      event.preventDefault();
      focus();
    };
    addEventListener('keydown', onKeyDown);
    return () => removeEventListener('keydown', onKeyDown);
  }, []);
}

export function SearchBox() {
  const { page, subject, query } = route.value;
  const applied = page === 'runs' && !subject ? filterFromQuery(query) : {};
  const appliedText = filterToText(applied);
  const input = useRef<HTMLInputElement>(null);
  const [text, setText] = useState(appliedText);
  const [focused, setFocused] = useState(false);
  const [open, setOpen] = useState(false);
  const [selected, setSelected] = useState(-1);
  const lastWord = /\S*$/.exec(text)![0];
  const suggestions = useSuggestions(text, lastWord, focused);
  const expanded = open && suggestions.length > 0;
  useSlashShortcut(() => (input.current!.focus(), input.current!.select()));
  useLayoutEffect(() => setText(appliedText && `${appliedText} `), [appliedText, page, subject]);

  const edit = (value: string, showSuggestions: boolean) => {
    setText(value);
    setSelected(-1);
    setOpen(showSuggestions);
  };
  const search = (value: string) => {
    edit(value, false);
    const { children, order, sort } = applied;
    navigate(
      isRunId(value.trim()) ? runLink(value.trim()) : runsLink({ ...filterFromText(value), children, order, sort }),
    );
  };
  const choose = ({ href, word = '' }: Suggestion) => {
    const completed = text.slice(0, text.length - lastWord.length) + word;
    if (word.endsWith(':')) return edit(completed, true);
    if (!href) return search(completed);
    edit('', false);
    input.current!.blur();
    navigate(href);
  };
  const onKeyDown = (event: TargetedKeyboardEvent<HTMLInputElement>) => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (event.key === 'Escape') setOpen(false);
    if (!step) return;
    event.preventDefault();
    setOpen(true);
    setSelected(Math.max(-1, Math.min(suggestions.length - 1, selected + step)));
  };
  const submit = (event: Event) => {
    event.preventDefault();
    if (expanded && suggestions[selected]) choose(suggestions[selected]);
    else search(text);
  };

  return (
    <form class="search" role="search" onSubmit={submit}>
      <Icon name="search" />
      <input
        ref={input}
        role="combobox"
        aria-label="Search runs"
        aria-autocomplete="list"
        aria-controls="suggestions"
        aria-expanded={expanded}
        aria-activedescendant={expanded && suggestions[selected] ? `suggestion-${selected}` : undefined}
        placeholder="Search runs by key, ID, task, tag or error"
        autocomplete="off"
        autocapitalize="off"
        spellcheck={false}
        value={text}
        onInput={(event) => edit(event.currentTarget.value, true)}
        onClick={() => setOpen(true)}
        onFocus={() => setFocused(true)}
        onBlur={() => (setFocused(false), setOpen(false))}
        onKeyDown={onKeyDown}
      />
      <kbd aria-hidden="true">/</kbd>
      <ul id="suggestions" role="listbox" aria-label="Suggestions" hidden={!expanded}>
        {suggestions.map((suggestion, i) => (
          <li
            id={`suggestion-${i}`}
            role="option"
            aria-selected={i === selected}
            onMouseDown={(event) => event.preventDefault()} // keeps the focus in the box
            onClick={() => choose(suggestion)}
          >
            {suggestion.status && <StatusIcon status={suggestion.status} />}
            <span class="name">{suggestion.label}</span> <small class="truncate">{suggestion.hint}</small>
          </li>
        ))}
      </ul>
    </form>
  );
}
