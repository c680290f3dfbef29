// A small chart of a series, beside its current value.
import type { ComponentChildren } from 'preact';
import type { Tone } from '../lib/status';

interface SparklineProps {
  values: number[];
  label: string;
  tone: Tone;
  /** The chart is left out if no value reaches this. */
  floor?: number;
  children: ComponentChildren;
}

export function Sparkline({ values, label, tone, floor = 1, children }: SparklineProps) {
  const top = Math.max(...values);
  const steps = values.map((value) => `V${(1 - value / top).toFixed(2)}h1`).join('');
  return (
    <span class={`sparkline ${tone}`}>
      {values.some((value) => value >= floor) && (
        <svg viewBox={`0 0 ${values.length} 1`} preserveAspectRatio="none" role="img">
          <title>{label}</title>
          <path d={`M0 1${steps}V1z`} />
        </svg>
      )}
      <span>{children}</span>
    </span>
  );
}
