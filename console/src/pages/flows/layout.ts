// Places the steps of a flow. The server assigns each step a column, and steps are referred to by their index.
import type { Execution } from '../../api/types';

export interface Member extends Execution {
  level: number;
  /** Empty if the member's run has been deleted. */
  status: string;
}

export interface Edge {
  from: number;
  to: number;
}

export function dependenciesOf(members: Member[], edges: Edge[]): number[][] {
  const dependencies = members.map((): number[] => []);
  for (const { from, to } of edges) dependencies[to].push(from);
  return dependencies;
}

/** Puts each step near the middle of its dependencies, which takes one pass and makes few lines cross. */
export function assignRows(members: Member[], dependencies: number[][]): number[] {
  const rows: number[] = [];
  const levels: number[][] = [];
  members.forEach((member, i) => (levels[member.level] ??= []).push(i));
  const middle = (i: number) =>
    dependencies[i].reduce((sum, other) => sum + (rows[other] ?? 0), 0) / (dependencies[i].length || 1);
  levels.forEach((level) => {
    let firstFree = 0;
    for (const { i, row } of level.map((i) => ({ i, row: middle(i) })).sort((a, b) => a.row - b.row)) {
      rows[i] = Math.max(firstFree, Math.floor(row));
      firstFree = rows[i] + 1;
    }
  });
  return rows;
}

/** Walks back from the step that finishes last, through the dependency that kept each step waiting longest. */
export function criticalPath(members: Member[], dependencies: number[][]): number[] {
  const end = (i: number) => members[i].completed_at || (members[i].started_at ? Infinity : 0);
  const latest = (indexes: number[]) => indexes.reduce((a, b) => (end(b) > end(a) ? b : a));
  if (!members.some((member) => member.started_at)) return [];
  const path = [latest(members.map((_, i) => i))];
  while (dependencies[path[0]].length) path.unshift(latest(dependencies[path[0]]));
  return path;
}
