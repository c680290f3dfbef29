// The panel beside the timeline, with the error, output, input, attempts and logs of the selected step or of the run.
import type { ComponentChildren } from 'preact';
import { call, decodeBase64, getText } from '../../api/http';
import { REFRESH, useQuery } from '../../api/live';
import { parseWithError, runPath } from '../../api/runs';
import type { Failure, Step } from '../../api/types';
import { describeSender } from '../../lib/actor';
import { errorLine, stepName } from '../../lib/format';
import { rawFields, splitJson } from '../../lib/json';
import { link, runLink } from '../../lib/route';
import { isFinished } from '../../lib/status';
import { DialogButton } from '../../ui/actions';
import { Alert, Card, Facts, Loaded } from '../../ui/layout';
import { StatusBadge, StatusIcon } from '../../ui/status';
import { Elapsed, formatTime, Time } from '../../ui/time';
import { ErrorDetails, Value } from '../../ui/value';
import { ApprovalButtons } from '../approve';
import type { RunData } from './data';
import { TracedError } from './error';
import { LogView, type LoadedLogs } from './logs';
import { RetryDialog } from './retry';
import { StepTime, wasRetried } from './step-time';
import { attemptStatus, endOf, stepStatus } from './timeline';
import { takesRequest } from './waits';

/** Log lines reach the server shortly after they are written. */
const LOG_DELAY_MS = 5;

interface AttemptRow {
  attempt: number;
  status: string;
  started_at?: number;
  finished_at?: number;
  error?: Failure;
  /** JSON text, or null for binary data. */
  result?: string | null;
  /** A retry of the run cleared this outcome. */
  superseded?: boolean;
}

const Part = ({ title, children }: { title: string; children: ComponentChildren }) => (
  <div class="part">
    <h3>{title}</h3>
    {children}
  </div>
);

const Attempts = ({ attempts, ofRun }: { attempts: AttemptRow[]; ofRun?: boolean }) => (
  <Part title="Attempts">
    <ol class="attempts" aria-label="Attempts">
      {attempts.toReversed().map(({ attempt, status, started_at, finished_at, error, result, superseded }) => (
        <li key={`${attempt} ${finished_at}`}>
          <details>
            <summary>
              <StatusIcon status={status} />
              <b>Attempt {attempt + 1}</b>
              {superseded && <span class="tag">{ofRun ? 'earlier result' : 'before the retry'}</span>}
              <span class="truncate muted">{error && errorLine(error)}</span>
              <span class="muted">
                <Time at={finished_at || started_at} />
              </span>
            </summary>
            {started_at ? (
              <p class="muted">
                Duration: <Elapsed from={started_at} to={finished_at} />
              </p>
            ) : null}
            {error && <ErrorDetails error={error} />}
            {result !== undefined && <Value text={result} label={ofRun ? 'Earlier result' : 'Earlier output'} />}
          </details>
        </li>
      ))}
    </ol>
  </Part>
);

/** The earlier outcomes of a step, or without one the results of the run that reruns cleared. */
async function loadAttempts(runId: string, step: Step | undefined, abort: AbortSignal) {
  const query = new URLSearchParams(step && { step: step.name, ...(step.key && { key: step.key }) });
  const fields = rawFields(await getText(`${runPath(runId)}/attempts?${query}`, abort));
  const attempts = splitJson(fields.get('attempts') ?? '[]').map((json): AttemptRow => {
    const raw = rawFields(json);
    return { ...parseWithError<AttemptRow>(json), result: raw.has('result_base64') ? null : raw.get('result') };
  });
  return { input: fields.get('input'), attempts };
}

export function RunInspector({ data: { run, execution, input, result, attempts, steps } }: { data: RunData }) {
  const { data: earlier = [], error } = useQuery(
    `${run.id} ${execution.replay_count}`,
    async (abort) => (execution.replay_count ? (await loadAttempts(run.id, undefined, abort)).attempts : []),
    REFRESH.onAction,
  );
  const rows = attempts.map((attempt) => ({
    ...earlier.find((one) => one.attempt === attempt.attempt_index),
    attempt: attempt.attempt_index,
    status: attemptStatus(attempt),
    started_at: attempt.started_at,
    finished_at: attempt.ended_at,
    error: attempt.failure_reason ? { message: attempt.failure_reason } : undefined,
  }));
  return (
    <Card title="Run details">
      <div class="card-body">
        {run.error && run.status !== 'completed' && (
          <Part title={run.status === 'failed' ? 'Error' : 'Last error'}>
            <TracedError error={run.error} steps={steps} />
          </Part>
        )}
        <Part title="Input">
          <Value text={input.text} label="Input" />
        </Part>
        {run.status === 'completed' && (
          <Part title="Result">
            <Value text={result} label="Result" />
          </Part>
        )}
        {error && <Alert>{error}</Alert>}
        {(rows.length > 1 || earlier.length > 0) && <Attempts attempts={rows} ofRun />}
      </div>
    </Card>
  );
}

async function loadStep(runId: string, step: Step, abort: AbortSignal) {
  const { name, key } = step;
  const [saved, { input, attempts }] = await Promise.all([
    call<{ step?: { result?: string } } | null>('read_step', { execution_id: runId, name, key }, abort),
    loadAttempts(runId, step, abort),
  ]);
  // The server lists only the earlier outcomes, because the step has the current one.
  const current = attempts.filter((attempt) => !attempt.superseded);
  if (step.finished_at)
    attempts.push({
      attempt: Math.max((step.attempts ?? 1) - 1, (current.at(-1)?.attempt ?? -1) + 1),
      status: step.status,
      started_at: current.length ? undefined : step.started_at,
      finished_at: step.finished_at,
      error: step.status === 'completed' ? undefined : step.error,
    });
  return { output: decodeBase64(saved?.step?.result), input, attempts };
}

const DUE_LABELS: Record<string, string> = { sleep: 'Wakes', signal: 'Times out', step: 'Next attempt', child: 'Due' };

export function StepInspector({ data, step, logs }: { data: RunData; step: Step; logs: LoadedLogs }) {
  const { run } = data;
  const details = useQuery(
    `${step.status} ${step.attempts} ${step.finished_at}`,
    (abort) => loadStep(run.id, step, abort),
    REFRESH.onAction,
  );
  const { started_at = Infinity, finished_at } = step;
  const lacksLogs = logs.isPartial && started_at <= (logs.lines[0]?.at ?? Infinity);
  const ownLogs = logs.lines.filter(({ at }) => at >= started_at && at <= (finished_at ?? Infinity) + LOG_DELAY_MS);
  const approval = run.approvals?.find(({ name, key }) => name === step.name && key === step.key);
  const tools = (
    <>
      {step.child && (
        <a class="button" href={runLink(step.child)}>
          View child run
        </a>
      )}
      {approval && approval !== run.approvals![0] && (
        <ApprovalButtons approval={{ run, step: approval, question: approval.question, approvers: step.approvers }} />
      )}
      {isFinished(run.status) && (
        <DialogButton scope="operate" dialog={<RetryDialog run={run} from={step} />}>
          {run.status === 'completed' ? 'Rerun from here…' : 'Retry from here…'}
        </DialogButton>
      )}
    </>
  );
  return (
    <Card title={`Step ${stepName(step)}`} tools={tools}>
      <Facts
        facts={[
          ['Status', <StatusBadge status={stepStatus(step)} />],
          ['Started', step.started_at && formatTime(step.started_at, 'dayAndSecond')],
          [
            'Duration',
            wasRetried(step) ? (
              <StepTime data={data} step={step} />
            ) : (
              <Elapsed from={step.started_at} to={endOf(data, step) ?? run.finished_at} />
            ),
          ],
          [
            DUE_LABELS[step.kind],
            !finished_at && step.status !== 'running' && step.due_at && <Time at={step.due_at} />,
          ],
          [takesRequest(step) ? 'Request' : 'Signal', !step.question && step.signal],
          ['Question', step.question],
          ['Approvers', step.approvers?.join(', ')],
          [step.question ? 'Answered by' : 'Sent by', !step.event && describeSender(step)],
          [
            'Event',
            step.event && <a href={link('events', step.by, step.by ? {} : { name: step.event })}>{step.event}</a>,
          ],
          ['Subject', step.subject],
          ['Comment', step.comment],
        ]}
      />
      <div class="card-body">
        {step.undo && <p class="warning">The failure handler has {step.undo} an undo of this step.</p>}
        {step.unused && <p class="warning">The task finished without using this step.</p>}
        {step.status === 'interrupted' && (
          <p class="warning">This step started, but its outcome was not saved. Its side effects may have happened.</p>
        )}
        {step.error && step.status !== 'completed' && (
          <Part title="Error">
            <TracedError error={step.error} steps={step.child ? [step] : []} />
          </Part>
        )}
        <Loaded query={details}>
          {({ output, input, attempts }) => (
            <>
              {step.status === 'completed' && step.kind !== 'sleep' && (
                <Part title="Output">
                  <Value text={output} label="Output" />
                </Part>
              )}
              {step.kind === 'step' && (
                <Part title="Input">
                  {input ? (
                    <Value text={input} label="Step input" />
                  ) : (
                    <p class="muted">
                      Not recorded. To record step inputs, set the task's <code>record_inputs</code> option.
                    </p>
                  )}
                </Part>
              )}
              {attempts.length > 1 && <Attempts attempts={attempts} />}
            </>
          )}
        </Loaded>
        {step.kind === 'step' && (ownLogs.length > 0 || lacksLogs) && (
          <Part title="Logs during this step">
            {lacksLogs && (
              <p class="muted">Only the end of the run's log is loaded. Download the log for earlier lines.</p>
            )}
            {ownLogs.length > 0 && <LogView lines={ownLogs} label="Step logs" />}
          </Part>
        )}
      </div>
    </Card>
  );
}
