// Recognizes the SQL statements that end a transaction or a savepoint.

import { BadValue } from "./errors.js";

const KEYWORD = /\b(commit|end|rollback|abort|savepoint|prepare)\b/i;
const COMMENT_OR_STRING = /("[^"]*")|--[^\n]*|\/\*.*?\*\/|\be'[^'\\]*(?:\\.[^'\\]*)*'|'[^']*'|(\$\w*\$).*?\2/gis;
const COMMIT = /^(commit|end)\b(?!\s+prepared)/;
const ROLLBACK = /^(rollback|abort)\b(?!(\s+(work|transaction))?\s+to\b)/;
const ROLLBACK_TO = /^rollback(?:\s+(?:work|transaction))?\s+to\b(?:\s+savepoint\b)?\s*(.*)/;
const SAVEPOINT = /^savepoint\b\s*(.*)/;
const PREPARE = /^prepare\s+transaction\b/;

/** `isClear` is true if the success of the query commits every pending submission. */
export type Ending = { isRollback: boolean; isClear: boolean; isLastStatement: boolean };

/** Returns the statements in lower case, without comments and strings. */
function splitStatements(text: string): string[] {
  if (!KEYWORD.test(text)) return [];
  const code = text.replace(COMMENT_OR_STRING, (_, name?: string) => name?.replace(/[";]/g, "") ?? " ").toLowerCase();
  if (/\bbegin\s+atomic\b/.test(code)) return []; // its END closes a function's body
  return code.split(";").flatMap((statement) => statement.trim() || []);
}

export function findEnding(text: string): Ending | undefined {
  const statements = splitStatements(text);
  const index = statements.findIndex((one) => COMMIT.test(one) || ROLLBACK.test(one) || PREPARE.test(one));
  const statement = statements[index];
  if (!statement) return undefined;
  return {
    isRollback: ROLLBACK.test(statement),
    isClear: COMMIT.test(statement) && !statements.slice(0, index).some((one) => ROLLBACK_TO.test(one)),
    isLastStatement: index === statements.length - 1,
  };
}

/** Follows the transaction or savepoint that was open when a submission began. */
export class TransactionScope {
  state: "open" | "committed" | "rolledBack" = "open";
  readonly #innerSavepoints = new Set<string | undefined>();

  throwIfRolledBack(): void {
    if (this.state !== "rolledBack") return;
    throw new BadValue("transaction", "it was rolled back", "await the submission before the transaction ends");
  }

  noteQuery(text: string): void {
    for (const statement of splitStatements(text)) {
      if (this.state !== "open") return;
      const [created, undone] = [SAVEPOINT.exec(statement), ROLLBACK_TO.exec(statement)];
      if (created) this.#innerSavepoints.add(created[1]);
      else if (COMMIT.test(statement)) this.state = "committed";
      else if (undone ? !this.#innerSavepoints.has(undone[1]) : ROLLBACK.test(statement)) this.state = "rolledBack";
    }
  }
}
