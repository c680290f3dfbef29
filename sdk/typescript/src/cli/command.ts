// What the subcommands have in common.

export interface Command {
  /** One line for `flowfabric --help`. */
  summary: string;
  help: string;
  /** Takes the words after the command's name, and resolves with the exit status. */
  run(words: string[]): Promise<number>;
}

/** The command line is invalid. */
export class UsageError extends Error {}

export function say(line: string): void {
  process.stderr.write(`flowfabric: ${line}\n`);
}
