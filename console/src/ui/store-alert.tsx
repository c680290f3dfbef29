// Explains a store outage on every page, with the cause that `ff doctor` reports.
import { call } from '../api/http';
import { REFRESH, storeProblem, useQuery } from '../api/live';
import { isUnlimited } from '../api/session';
import { Alert } from './layout';

interface Report {
  checks: { name: string; status: string; detail: string }[];
}

async function loadCause(abort: AbortSignal): Promise<string | undefined> {
  if (!isUnlimited()) return undefined;
  const { checks } = await call<Report>('doctor', {}, abort);
  return checks.find(({ name, status }) => name === 'store' && status !== 'ok')?.detail;
}

export function StoreAlert() {
  const cause = useQuery('store', loadCause, REFRESH.seldom).data;
  const problem = storeProblem.value.replace(/^./, (letter) => letter.toUpperCase());
  return (
    <Alert>
      {problem.split('`').map((part, index) => (index % 2 ? <code key={index}>{part}</code> : part))}. This page updates
      when the store has recovered.
      {cause && (
        <>
          <br />
          Store check: {cause}
        </>
      )}
    </Alert>
  );
}
