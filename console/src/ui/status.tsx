import { appearanceOf, statusLabel } from '../lib/status';
import { Icon } from './icon';

export function StatusBadge({ status, label }: { status: string; label?: string }) {
  const [icon, tone] = appearanceOf(status);
  return (
    <span class={`badge ${tone}`}>
      <Icon name={icon} />
      {label ?? statusLabel(status)}
    </span>
  );
}

export function StatusIcon({ status }: { status: string }) {
  const [icon, tone] = appearanceOf(status);
  return (
    <span class={`status-icon ${tone}`} role="img" aria-label={statusLabel(status)} title={statusLabel(status)}>
      <Icon name={icon} />
    </span>
  );
}
