// One run: its status, its timeline beside the selected step, its stream and logs, and its history.
import { retryNow } from '../../api/runs';
import { runName, stepName } from '../../lib/format';
import { link, route, runLink } from '../../lib/route';
import { displayStatus, isFinished } from '../../lib/status';
import { ActionButton, DialogButton } from '../../ui/actions';
import { CopyButton } from '../../ui/copy';
import { Alert, Loaded, Page } from '../../ui/layout';
import { StatusBadge } from '../../ui/status';
import { BULK_ACTIONS, BulkDialog } from '../runs/bulk';
import { StartRunDialog } from '../tasks/start';
import { useRun, type RunData } from './data';
import { EditInputButton } from './edit';
import { ExposedValues } from './exposed';
import { History } from './history';
import { RunInspector, StepInspector } from './inspector';
import { Logs, useLogs } from './logs';
import { RetryDialog } from './retry';
import { maySignal, SignalDialog } from './signal';
import { Stream } from './stream';
import { Summary } from './summary';
import { Timeline } from './timeline';
import { Warnings } from './warnings';

function Actions({ data }: { data: RunData }) {
  const { run, execution, input } = data;
  const target = { runs: [run] };
  const isCompleted = run.status === 'completed';
  const mayCopy = isCompleted && run.task && !run.flow && input.text !== null;
  return (
    <>
      <CopyButton
        text={location.href.replace(/#.*/, '') + runLink(run.id, Object.fromEntries(route.value.query))}
        label="Copy link"
        showLabel
      />
      <EditInputButton data={data} />
      {isFinished(run.status) ? (
        <>
          {mayCopy && (
            <DialogButton scope="submit" dialog={<StartRunDialog task={run.task!} original={{ run, input }} />}>
              Rerun with edited input…
            </DialogButton>
          )}
          {!isCompleted && run.dismissed !== 'manual' && (
            <DialogButton scope="submit" dialog={<BulkDialog action="dismiss" target={target} />}>
              Dismiss…
            </DialogButton>
          )}
          <DialogButton scope="operate" class={isCompleted ? undefined : 'primary'} dialog={<RetryDialog run={run} />}>
            {isCompleted ? 'Rerun…' : 'Retry…'}
          </DialogButton>
        </>
      ) : (
        <>
          {maySignal(execution) && (
            <DialogButton scope="submit" dialog={<SignalDialog data={data} />}>
              Send signal…
            </DialogButton>
          )}
          {BULK_ACTIONS.priority.statuses.includes(run.status) && !run.paused && (
            <DialogButton scope="submit" dialog={<BulkDialog action="priority" target={target} />}>
              Change priority…
            </DialogButton>
          )}
          {!run.paused && (
            <DialogButton scope="operate" dialog={<BulkDialog action="pause" target={target} />}>
              Pause…
            </DialogButton>
          )}
          <DialogButton scope="submit" class="danger" dialog={<BulkDialog action="cancel" target={target} />}>
            Cancel run…
          </DialogButton>
          {run.status === 'retrying' && (
            <ActionButton
              scope="operate"
              class="primary"
              action={() => retryNow(run)}
              done="The next attempt is queued"
            >
              Retry now
            </ActionButton>
          )}
        </>
      )}
    </>
  );
}

/** Without a step in the URL, selects the step that explains why the run is failing. `?view=run` selects the run. */
function selectStep({ run, steps }: RunData, query: URLSearchParams) {
  const find = (name?: string, key = '') => steps.find((step) => step.name === name && (step.key ?? '') === key);
  if (query.has('step')) return find(query.get('step')!, query.get('key') ?? '');
  if (query.has('view') || (run.status !== 'failed' && run.status !== 'retrying')) return undefined;
  return find(run.step?.name, run.step?.key) ?? steps.find((step) => step.status === run.status && !step.unused);
}

function RunView({ data }: { data: RunData }) {
  const { query } = route.value;
  const step = selectStep(data, query);
  const logs = useLogs(data);
  const wanted = query.get('step');
  return (
    <>
      <Summary data={data} />
      <Warnings warnings={data.run.warnings} own={data.run.id} />
      {wanted && !step && (
        <Alert>
          {data.hasMoreSteps ? 'The loaded steps include' : 'This run has'} no step “
          {stepName({ name: wanted, key: query.get('key') ?? '' })}”. Select a step in the timeline.
        </Alert>
      )}
      <div class="run-layout">
        <Timeline data={data} selected={step} />
        {step ? (
          <StepInspector key={`${step.name}\n${step.key}`} data={data} step={step} logs={logs} />
        ) : (
          <RunInspector data={data} />
        )}
        <div class="run-output">
          <ExposedValues values={data.values} />
          <Stream run={data.run} />
          {(logs.lines.length > 0 || logs.isPartial) && <Logs run={data.run} {...logs} />}
          <History data={data} />
        </div>
      </div>
    </>
  );
}

export function RunPage() {
  const query = useRun(route.value.subject);
  const run = query.data?.run;
  const breadcrumb = (
    <>
      <a href={link('runs')}>Runs</a>
      {run?.flow && <a href={link('flows', run.flow)}>Flow</a>}
      {run?.ancestors?.map((ancestor) => (
        <a key={ancestor.id} href={runLink(ancestor.id)} title={ancestor.task}>
          {runName(ancestor)}
        </a>
      ))}
      {run && <span>{runName(run)}</span>}
    </>
  );
  return (
    <Page
      title={run ? runName(run) : 'Run'}
      breadcrumb={breadcrumb}
      badge={run && <StatusBadge status={displayStatus(run)} />}
      actions={query.data && <Actions data={query.data} />}
      command={run && ['get', run.id]}
    >
      <Loaded query={query}>{(data) => <RunView data={data} />}</Loaded>
    </Page>
  );
}
