// Buttons and dialogs that change something, and the message that reports the outcome.
import { signal } from '@preact/signals';
import type { ComponentChildren, JSX, TargetedSubmitEvent } from 'preact';
import { useId, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { refresh } from '../api/live';
import { may, type Scope } from '../api/session';
import { Icon } from './icon';
import { Alert } from './layout';

const toast = signal<{ text: string; isError: boolean } | null>(null);
let toastTimer = 0;

export function showToast(text: string, isError = false) {
  toast.value = { text, isError };
  clearTimeout(toastTimer);
  if (!isError) toastTimer = setTimeout(() => (toast.value = null), 8000);
}

export const Toast = () => (
  <div role="status">
    {toast.value && (
      <p class={toast.value.isError ? 'toast bad' : 'toast'}>
        {toast.value.text}
        <button class="icon-button" aria-label="Dismiss message" onClick={() => (toast.value = null)}>
          <Icon name="close" />
        </button>
      </p>
    )}
  </div>
);

interface ButtonProps {
  /** The button is hidden from a token without this scope. */
  scope: Scope;
  /** Names the row that the button belongs to, for screen readers. */
  subject?: string;
  class?: 'primary' | 'danger';
  children: string;
}

const accessibleName = ({ children, subject }: ButtonProps) => subject && `${children} ${subject}`;

/** Acts at once, so use it only for what is harmless or easy to undo. */
export function ActionButton(props: ButtonProps & { action: () => Promise<unknown>; done: string }) {
  const busy = useRef(false);
  if (!may(props.scope)) return null;
  const click = async () => {
    if (busy.current) return;
    busy.current = true;
    await props.action().then(
      () => showToast(props.done),
      (error: Error) => showToast(error.message, true),
    );
    busy.current = false;
    refresh();
  };
  return (
    <button class={props.class} aria-label={accessibleName(props)} onClick={click}>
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
    <button class={props.class} aria-label={accessibleName(props)} onClick={() => openDialog(props.dialog)}>
      {props.children}
    </button>
  ) : null;

const TEXT_FIELDS = 'dialog :is(input:not([type]), textarea, select)';

interface DialogProps {
  title: string;
  children?: ComponentChildren;
  confirm?: string;
  /** Replaces "Cancel" if the action itself is a cancellation. */
  dismiss?: string;
  danger?: boolean;
  disabled?: boolean;
  /** Returns the message to show, if any. If it throws, the dialog stays open and shows the error. */
  onSubmit?: (field: (name: string) => string) => Promise<string>;
}

export function Dialog({ title, children, confirm, dismiss, danger, disabled, onSubmit }: DialogProps) {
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
  // A response or the close event can arrive when the next dialog is already open.
  const closeIfShown = () => element.current && closeDialog();
  const submit = async (event: TargetedSubmitEvent<HTMLFormElement>) => {
    event.preventDefault();
    const form = new FormData(event.currentTarget);
    setBusy(true);
    setError('');
    try {
      const message = await onSubmit!((name) => (form.get(name) as string | null) ?? '');
      if (message) showToast(message);
      closeIfShown();
      refresh();
    } catch (failure) {
      setError((failure as Error).message);
      setBusy(false);
    }
  };
  return (
    <dialog ref={element} onCancel={closeIfShown} onClose={closeIfShown} aria-labelledby={titleId}>
      <form onSubmit={submit}>
        <h2 id={titleId}>{title}</h2>
        <div class="dialog-body">{children}</div>
        {error && <Alert>{error}</Alert>}
        <div class="dialog-buttons">
          <button type="button" onClick={closeDialog}>
            {dismiss ?? (confirm ? 'Cancel' : 'Close')}
          </button>
          {confirm && (
            <button class={danger ? 'primary danger' : 'primary'} disabled={busy || disabled}>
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

export function parseWholeNumber(text: string, label: string, max: number): number {
  if (/^\d+$/.test(text.trim()) && Number(text) <= max) return Number(text);
  throw new Error(`Invalid ${label} “${text}”. Enter a whole number from 0 to ${max.toLocaleString('en')}.`);
}
