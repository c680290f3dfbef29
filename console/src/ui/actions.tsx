// Buttons and dialogs that change something, and the message that reports the outcome.
//
// An action sends the state that the page showed, so that the server can reject it if that state has changed. An action
// that creates something sends the request ID that it gets here, so that repeating it creates nothing more.
import { signal } from '@preact/signals';
import type { ComponentChildren, JSX, TargetedSubmitEvent } from 'preact';
import { useEffect, useId, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { isOutcomeUnknown } from '../api/http';
import { refresh } from '../api/live';
import { may, type Scope } from '../api/session';
import { capitalize, count } from '../lib/format';
import { newRequestId } from '../lib/request-id';
import { Icon } from './icon';
import { Alert } from './layout';

/** A warning reports an action that was only partly applied. */
export type Outcome = string | { warning: string };

const toast = signal<{ text: string; tone?: 'warn' | 'bad' } | null>(null);
let toastTimer = 0;

/** Only a success disappears automatically. */
function showToast(text: string, tone?: 'warn' | 'bad') {
  toast.value = { text, tone };
  clearTimeout(toastTimer);
  if (!tone) toastTimer = setTimeout(() => (toast.value = null), 8000);
}

export const showError = (error: Error) => showToast(error.message, 'bad');

function showOutcome(outcome: Outcome) {
  if (typeof outcome !== 'string') showToast(outcome.warning, 'warn');
  else if (outcome) showToast(outcome);
}

const describeFailure = (error: unknown) =>
  (error as Error).message.replace(/^(?:the|a|an|only|no|this) /, capitalize) +
  (isOutcomeUnknown(error) ? ' The action may have been applied. It is safe to repeat.' : '');

export function Toast() {
  useEffect(() => () => void (toast.value = null), []); // the next user must not see it
  return (
    <div role="status">
      {toast.value && (
        <p class={`toast ${toast.value.tone ?? ''}`}>
          {toast.value.text}
          <button class="icon-button" aria-label="Dismiss message" onClick={() => (toast.value = null)}>
            <Icon name="close" />
          </button>
        </p>
      )}
    </div>
  );
}

/** By the second click of a double click, another button can be under the pointer, such as Resume in place of Pause. */
const isRepeatedClick = (event: MouseEvent) => event.detail > 1;

interface ButtonProps {
  /** The button is hidden from a token without this scope. */
  scope: Scope;
  /** Names the row that the button belongs to, for screen readers. */
  subject?: string;
  class?: 'primary' | 'danger';
  children: string;
}

const accessibleName = ({ children, subject }: ButtonProps) => subject && `${children} ${subject}`;

/** A slow double click arrives as two single clicks. */
const REPEAT_WINDOW_MS = 2000;

/** Acts at once, so use it only for what is harmless or easy to undo. */
export function ActionButton(props: ButtonProps & { action: (requestId: string) => Promise<unknown>; done: string }) {
  const request = useRef({ id: '', until: 0 });
  const [busy, setBusy] = useState(false);
  if (!may(props.scope)) return null;
  const click = async (event: MouseEvent) => {
    if (busy || isRepeatedClick(event)) return;
    setBusy(true);
    const id = performance.now() < request.current.until ? request.current.id : newRequestId();
    request.current = { id, until: Infinity };
    await props.action(id).then(
      () => {
        request.current.until = performance.now() + REPEAT_WINDOW_MS;
        showToast(props.done);
      },
      (error) => showToast(describeFailure(error), 'bad'),
    );
    setBusy(false);
    refresh();
  };
  // A disabled button would lose the focus.
  return (
    <button class={props.class} aria-label={accessibleName(props)} aria-disabled={busy} onClick={click}>
      {props.children}
    </button>
  );
}

/* An open dialog lives outside the page, so that a refresh can neither close it nor change what it acts on. */
const currentDialog = signal<JSX.Element | null>(null);
export const DialogHost = () => currentDialog.value;
export const closeDialog = () => void (currentDialog.value = null);
export const openDialog = (dialog: JSX.Element) => void (currentDialog.value = dialog);

export const DialogButton = (props: ButtonProps & { dialog: JSX.Element }) =>
  may(props.scope) ? (
    <button
      class={props.class}
      aria-label={accessibleName(props)}
      onClick={(event) => isRepeatedClick(event) || openDialog(props.dialog)}
    >
      {props.children}
    </button>
  ) : null;

const TEXT_FIELDS = 'dialog :is(input:not([type]), textarea, select)';

/** Returns the message to show, if any. If it throws, the dialog stays open and shows the error. */
export type Submit = (field: (name: string) => string, requestId: string) => Promise<Outcome>;

interface DialogProps {
  title: string;
  children?: ComponentChildren;
  confirm?: string;
  /** Replaces "Cancel" if the action itself is a cancellation. */
  dismiss?: string;
  /** Closing the dialog stops the action. Other dialogs stay open until the server has responded. */
  stoppable?: boolean;
  danger?: boolean;
  disabled?: boolean;
  onSubmit?: Submit;
}

export function Dialog({ title, children, confirm, dismiss, stoppable, danger, disabled, onSubmit }: DialogProps) {
  const element = useRef<HTMLDialogElement>(null);
  const titleId = useId();
  const [busy, setBusy] = useState(false);
  const [error, setError] = useState('');
  useLayoutEffect(() => {
    const dialog = element.current!;
    const opener = document.activeElement as HTMLElement | null;
    dialog.showModal();
    return () => queueMicrotask(() => opener?.focus());
  }, []);
  useLayoutEffect(() => {
    // The fields of some dialogs appear only after their data has loaded.
    if (!document.activeElement?.matches(TEXT_FIELDS))
      element.current!.querySelector<HTMLElement>(TEXT_FIELDS)?.focus();
  }, [disabled]);
  // A rejection often means that the page is out of date. Reloading any earlier would change what the dialog acts on.
  const hasFailed = useRef(false);
  useEffect(() => () => void (hasFailed.current && refresh()), []);
  // A response or the close event can arrive when the next dialog is already open.
  const closeIfShown = () => element.current && closeDialog();
  const request = useRef({ id: '', content: '' });
  const isLocked = busy && !stoppable;
  const submit = async (event: TargetedSubmitEvent<HTMLFormElement>) => {
    event.preventDefault();
    const form = new FormData(event.currentTarget);
    const content = JSON.stringify([...form]);
    if (content !== request.current.content) request.current = { id: newRequestId(), content };
    setBusy(true);
    setError('');
    try {
      showOutcome(await onSubmit!((name) => (form.get(name) as string | null) ?? '', request.current.id));
      closeIfShown();
      refresh();
    } catch (failure) {
      hasFailed.current = true;
      if (!element.current) showToast(describeFailure(failure), 'bad');
      setError(describeFailure(failure));
      setBusy(false);
    }
  };
  return (
    <dialog
      ref={element}
      onCancel={(event) => (isLocked ? event.preventDefault() : closeIfShown())}
      onClose={closeIfShown}
      aria-labelledby={titleId}
    >
      <form onSubmit={submit}>
        <h2 id={titleId}>{title}</h2>
        <div class="dialog-body">{children}</div>
        {error && <Alert>{error}</Alert>}
        <div class="dialog-buttons">
          <button type="button" disabled={isLocked} onClick={(event) => isRepeatedClick(event) || closeDialog()}>
            {dismiss ?? (confirm ? 'Cancel' : 'Close')}
          </button>
          {confirm && (
            <button
              class={danger ? 'primary danger' : 'primary'}
              disabled={busy || disabled}
              onClick={(event) => isRepeatedClick(event) && event.preventDefault()}
            >
              {confirm}
            </button>
          )}
        </div>
      </form>
    </dialog>
  );
}

export function Field(props: { label: string; hint?: string; children: ComponentChildren }) {
  return (
    <label class="field">
      <span>
        {props.label} {props.hint && <small>{props.hint}</small>}
      </span>
      {props.children}
    </label>
  );
}

export function parseWholeNumber(text: string, label: string, min: number, max: number, advice = ''): number {
  if (/^\d+$/.test(text.trim()) && Number(text) >= min && Number(text) <= max) return Number(text);
  throw new Error(`Invalid ${label} “${text}”. Enter a whole number from ${min} to ${count(max)}${advice}.`);
}

/** Returns undefined for an empty field. The low-level API reads 0 as unlimited, so 0 is never accepted. */
export const parseBound = (text: string, label: string, max: number) =>
  text.trim() ? parseWholeNumber(text, label, 1, max, ', or leave the field empty for no limit') : undefined;

/** The names of the fields that the user has edited. An edit sends only these, so it keeps other users' changes. */
export const editedFields = <Name extends string>(initial: Record<Name, string>, field: (name: string) => string) =>
  (Object.keys(initial) as Name[]).filter((name) => field(name).trim() !== initial[name]);
