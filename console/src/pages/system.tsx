// The checks of `ff doctor`, and the server's settings.
import { call } from '../api/http';
import { REFRESH, useQuery } from '../api/live';
import { byteSize, duration } from '../lib/format';
import { statusLabel } from '../lib/status';
import { Card, Facts, Loaded, Page, type Fact } from '../ui/layout';
import { StatusBadge } from '../ui/status';
import { Table, type Column } from '../ui/table';

interface Check {
  name: string;
  status: 'fail' | 'warn' | 'ok';
  detail: string;
}

const CHECK_LABELS: Record<string, string> = { lanes: 'Queues', cancels: 'Cancellations', zones: 'Time zones' };
const ORDER = ['fail', 'warn', 'ok'];
const BADGES = {
  fail: { status: 'failed' },
  warn: { status: 'warning' },
  ok: { status: 'ok', label: 'OK' },
};

const COLUMNS: Column<Check>[] = [
  { name: 'Check', cell: (check) => CHECK_LABELS[check.name] ?? statusLabel(check.name), class: 'title' },
  { name: 'Status', cell: (check) => <StatusBadge {...BADGES[check.status]} />, class: 'status' },
  { name: 'Details', cell: (check) => check.detail, class: 'fill' },
];

/** Shows `retention_ms` with the value 86400000 as "Retention: 1 d". */
function describeSetting([name, value]: [string, string]): Fact {
  const [, stem, unit] = (/^\d+$/.test(value) && /^(.*)_(ms|bytes)$/.exec(name)) || [];
  if (!stem) return [name === 'lanes' ? 'Queues at startup' : statusLabel(name), value];
  return [statusLabel(stem), (unit === 'ms' ? duration : byteSize)(Number(value))];
}

export function SystemPage() {
  const doctor = useQuery('doctor', (abort) => call<{ checks: Check[] }>('doctor', {}, abort), REFRESH.rarely);
  const settings = useQuery(
    'settings',
    (abort) => call<{ config: Record<string, string> }>('read_config', {}, abort),
    REFRESH.rarely,
  );
  return (
    <Page title="System" command={['doctor']}>
      <Card title="Health checks">
        <Loaded query={doctor}>
          {({ checks }) => (
            <Table
              label="Checks"
              rows={checks.toSorted((a, b) => ORDER.indexOf(a.status) - ORDER.indexOf(b.status))}
              columns={COLUMNS}
              rowKey={(check) => check.name}
            />
          )}
        </Loaded>
      </Card>
      <Card title="Settings">
        <div class="settings">
          <Loaded query={settings}>
            {({ config }) => <Facts facts={Object.entries(config).map(describeSetting)} />}
          </Loaded>
        </div>
      </Card>
    </Page>
  );
}
