// Recognizes the SQL statements that end a transaction or a savepoint.

import { BadValue } from "./errors.js";

const KEYWORD = /\b(commit|end|rollback|abort|savepoint|prepare)\b/i;
const COMMIT = /^(commit|end)\b(?!\s+prepared)/;
const ROLLBACK = /^(rollback|abort)\b(?!(\s+(work|transaction))?\s+to\b)/;
const ROLLBACK_TO = /^rollback(?:\s+(?:work|transaction))?\s+to\b(?:\s+savepoint\b)?\s*(.*)/;
const SAVEPOINT = /^savepoint\b\s*(.*)/;
const PREPARE = /^prepare\s+transaction\b/;
const OPEN_BODY = /^create\b.*\bbegin\s+atomic\b(?!\s+end$)/s;
const OPENER_OR_WORD = /(--|\/\*|"|[eE]?'|\$(?!\d)[\w\x80-\uffff]*\$)|[\w$\x80-\uffff]+/g;
/** The group matches a closing delimiter. Any other opener is its own closing delimiter. */
const DELIMITERS: Record<string, RegExp> = { "--": /([\r\n])/g, "/*": /\/\*|(\*\/)/g, "e'": /\\.|'\s*'|(')/gs };

/** `isClear` is true if the success of the query commits every pending submission. */
export type Ending = { isRollback: boolean; isClear: boolean; isLastStatement: boolean };

/** Returns the position after the comment, string or quoted name whose content begins at `start`. */
function findClose(text: string, opener: string, start: number): number {
  const delimiters = DELIMITERS[opener.toLowerCase()];
  if (!delimiters) {
    const close = text.indexOf(opener, start);
    return close < 0 ? text.length : close + opener.length;
  }
  delimiters.lastIndex = start;
  for (let depth = 1, match; (match = delimiters.exec(text));) {
    if (match[0] === "/*") depth++;
    else if (match[1] && --depth === 0) return delimiters.lastIndex;
  }
  return text.length;
}

/** A quoted name becomes one word. */
function removeCommentsAndStrings(text: string): string {
  let code = "";
  let copied = 0;
  OPENER_OR_WORD.lastIndex = 0;
  for (let match; (match = OPENER_OR_WORD.exec(text));) {
    const opener = match[1];
    if (!opener) continue;
    const end = findClose(text, opener, OPENER_OR_WORD.lastIndex);
    const name = opener === '"' ? text.slice(match.index + 1, end - 1).replace(/[\s;]/g, encodeURIComponent) : "";
    code += `${text.slice(copied, match.index)} ${name} `;
    copied = OPENER_OR_WORD.lastIndex = end;
  }
  return code + text.slice(copied);
}

/** Returns the statements in lower case, apart from those in a function's body. */
function splitStatements(text: string): string[] {
  if (!KEYWORD.test(text)) return [];
  const statements: string[] = [];
  let isInBody = false;
  for (const part of removeCommentsAndStrings(text).toLowerCase().split(";")) {
    const statement = part.trim();
    if (statement && !isInBody) statements.push(statement);
    isInBody = isInBody ? statement !== "end" : OPEN_BODY.test(statement);
  }
  return statements;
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
