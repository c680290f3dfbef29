// Line icons on a 16 by 16 grid.
const RING = 'M8 1.75a6.25 6.25 0 1 0 0 12.5a6.25 6.25 0 1 0 0-12.5';

const PATHS = {
  circle: RING,
  check: `${RING}M5.3 8.2l1.9 1.9l3.5-4`,
  cross: `${RING}M5.8 5.8l4.4 4.4M10.2 5.8l-4.4 4.4`,
  play: `${RING}M6.7 5.6v4.8l3.9-2.4z`,
  pause: `${RING}M6.5 5.8v4.4M9.5 5.8v4.4`,
  stop: `${RING}M3.7 12.3l8.6-8.6`,
  clock: `${RING}M8 4.8V8l2.2 1.4`,
  retry: 'M13.6 9.2A5.75 5.75 0 1 1 12.6 4.5M13.2 1.8v3.2H10',
  gauge: 'M3 12.8a6.25 6.25 0 1 1 10 0zM8 9.5l2.4-3.2',
  approval: 'M6.3 2.2a2.5 2.5 0 1 0 0 5a2.5 2.5 0 1 0 0-5M1.8 13.8a4.5 4.5 0 0 1 6.4-4.1M9.8 12.2l1.6 1.6l3-3.6',
  bell: 'M2.8 11.5h10.4L12 9.5V6.3a4 4 0 0 0-8 0v3.2zM6.7 14h2.6',
  branch: 'M3.5 2v8a2 2 0 0 0 2 2H13M3.5 3.5a2 2 0 0 0 2 2H13M11 3.5l2 2l-2 2M11 10l2 2l-2 2',
  warning: 'M8 2.2l6.3 11.3H1.7zM8 6.7v3M8 11.6v.1',
  chart: 'M2.5 13.5v-4M6.2 13.5v-9M9.8 13.5V7M13.5 13.5v-11',
  list: 'M5.5 4h8.5M5.5 8h8.5M5.5 12h8.5M2.2 4h.1M2.2 8h.1M2.2 12h.1',
  code: 'M5 4.5L1.5 8L5 11.5M11 4.5L14.5 8L11 11.5M9 3L7 13',
  calendar: 'M2.3 3.5h11.4v10.2H2.3zM2.3 6.8h11.4M5.3 1.8v3M10.7 1.8v3',
  layers: 'M8 2l6.2 3.2L8 8.4L1.8 5.2zM1.8 8.2L8 11.4l6.2-3.2M1.8 11L8 14.2l6.2-3.2',
  server: 'M2 2.5h12v4.5H2zM2 9h12v4.5H2zM4.5 4.75h.1M4.5 11.25h.1',
  pulse: 'M1.5 8h3l2-5l3 10l2-5h3',
  shield: 'M8 1.8l5.2 1.9v4c0 3-2 5.3-5.2 6.5C4.8 13 2.8 10.7 2.8 7.7v-4zM5.8 7.9l1.6 1.6l2.9-3.2',
  search: 'M7 2.2a4.8 4.8 0 1 0 0 9.6a4.8 4.8 0 1 0 0-9.6M10.5 10.5L14 14',
  copy: 'M5.5 5.5h8v8h-8zM3 10.5h-.5v-8h8V3',
  tick: 'M3 8.5l3.2 3.2L13 4.5',
  chevron: 'M6 3.5L10.5 8L6 12.5',
  close: 'M4 4l8 8M12 4l-8 8',
  logo: 'M3.5 13.5v-8a3 3 0 0 1 3-3h7M3.5 8.2h7',
};
export type IconName = keyof typeof PATHS;

export const Icon = ({ name }: { name: IconName }) => (
  <svg class={`icon icon-${name}`} viewBox="0 0 16 16" aria-hidden="true">
    <path d={PATHS[name]} />
  </svg>
);
