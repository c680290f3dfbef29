// An error that passed through a step or a child run, with a separate traceback for each of them.
import { REFRESH, useQuery } from '../../api/live';
import type { Failure, Step } from '../../api/types';
import { stepName, withoutSavedFields } from '../../lib/format';
import { ErrorDetails, type TracebackPart } from '../../ui/value';
import { loadSteps } from './data';

const MAX_DEPTH = 5;

/** The part of the step's message that `message` quotes. Python omits the last line, which restores the exception. */
function findQuote(message: string, { error }: Step): string | undefined {
  const whole = error?.message ?? '';
  return [whole, withoutSavedFields(whole)].find((text) => text.includes('\n') && message.includes(text));
}

/** A caller's message contains the message of the step that failed, followed by the caller's own frames. */
async function findParts(message: string, steps: Step[], abort: AbortSignal): Promise<TracebackPart[]> {
  const parts: TracebackPart[] = [];
  while (parts.length < MAX_DEPTH) {
    const step = steps.find((one) => findQuote(message, one));
    if (!step) break;
    const inner = findQuote(message, step)!;
    message = message.slice(0, message.indexOf(inner) + inner.length);
    parts.unshift({ title: `In ${step.child ? 'child run' : 'step'} ${stepName(step)}`, end: message.length });
    // The child may have been deleted already.
    steps = step.child ? (await loadSteps(step.child, abort).catch(() => ({ steps: [] }))).steps : [];
  }
  return parts;
}

/** `steps` are the steps that may have caused the error. */
export function TracedError({ error, steps }: { error: Failure; steps: Step[] }) {
  const { message = '' } = error;
  const parts = useQuery(message, (abort) => findParts(message, steps, abort), REFRESH.onAction);
  return <ErrorDetails error={error} parts={parts.data} />;
}
