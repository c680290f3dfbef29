// The values that a run has set with `task.expose`.
import { Card } from '../../ui/layout';
import { RelativeTime } from '../../ui/time';
import { Value } from '../../ui/value';
import type { ExposedValue } from './data';

export function ExposedValues({ values }: { values: ExposedValue[] }) {
  if (!values.length) return null;
  return (
    <Card title="Exposed values">
      <dl class="card-body exposed-values">
        {values.map(({ name, value, updated_at }) => (
          <div key={name}>
            <dt>
              <b>{name}</b>
              <small class="muted">
                <RelativeTime at={updated_at} />
              </small>
            </dt>
            <dd>
              <Value text={value} label={`Value ${name}`} />
            </dd>
          </div>
        ))}
      </dl>
    </Card>
  );
}
