import assert from "node:assert/strict";
import { test } from "node:test";
import { findEnding, TransactionScope } from "../src/client/transaction-statements.js";

const COMMITTED = { isRollback: false, isClear: true, isLastStatement: true };
const NOISE = ["'", '"', "\\", "$$", "$t$", "--", ";", "; commit;", "; END;", "; rollback;", " begin atomic ", "é"];

function generator(seed: number) {
  const pick = <T>(items: T[]) => items[(seed = (seed * 48271) % 2147483647) % items.length]!;
  const repeat = (create: () => string) => Array.from({ length: pick([0, 1, 2, 4]) }, create).join("");
  const noise = () => repeat(() => pick(NOISE));
  const text = () => noise() + pick(["", "/*", "*/", "\n"]) + noise();
  const gap = () => pick([" ", "\n", `--${noise()}${pick(["\n", "\r"])}`, `/*${noise()} /* */ ${noise()}*/`]);
  const value = () =>
    pick([
      `'${text().replaceAll("'", "''")}'`,
      `name'${text().replaceAll("'", "''")}'`,
      `E'${text().replace(/['\\]/g, (special) => pick([special, "\\"]) + special)}'`,
      `"a${text().replaceAll('"', '""')}"`,
      `$T$${text()} $T$`,
      `$é$${text().replaceAll("é", "")} $é$`,
      "a$t$",
      "$1",
      "CASE WHEN true THEN 1 END",
    ]);
  const select = () => `${gap()}SELECT ${value()}${gap()};`;
  const routine = () => `CREATE PROCEDURE p() BEGIN${gap()}ATOMIC${repeat(select)}${gap()}END;`;
  return { pick, gap, statements: () => repeat(() => pick([select, select, routine])()) };
}

function stateAfter(text: string): string {
  const scope = new TransactionScope();
  scope.noteQuery(text);
  return scope.state;
}

test("comments, strings and function bodies neither end a transaction nor hide its end", () => {
  const { pick, gap, statements } = generator(1);
  for (let round = 0; round < 1000; round++) {
    const [before, after] = [statements(), statements()];
    const ending = pick(["COMMIT", "end work", "ROLLBACK", "Abort"]);
    const isRollback = /^[RA]/.test(ending);
    const text = `${before}${gap()}${ending}${gap()};${after}`;
    assert.equal(findEnding(before), undefined, before);
    assert.deepEqual(findEnding(text), { isRollback, isClear: !isRollback, isLastStatement: !after }, text);
    assert.equal(stateAfter(text), isRollback ? "rolledBack" : "committed", text);
    findEnding(text.slice(0, round % text.length)); // unterminated text must not hang or throw
  }
});

test("a rollback to an inner savepoint leaves a submission's scope open", () => {
  assert.equal(stateAfter('SAVEPOINT"s1"; ROLLBACK TO SAVEPOINT S1'), "open");
  assert.equal(stateAfter('SAVEPOINT "a b"; ROLLBACK TO "a b"'), "open");
  assert.equal(stateAfter('SAVEPOINT "a b"; ROLLBACK TO "a;b"'), "rolledBack");
});

test("a string with millions of escapes doesn't overflow the stack", () => {
  assert.deepEqual(findEnding(`SELECT E'${"\\n".repeat(4_000_000)}'; COMMIT`), COMMITTED);
});
