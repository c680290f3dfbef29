// Prints doc/reference/typescript.md, from the declarations and comments of the built SDK.

import ts from "typescript";

const entries = ["dist/cjs/index.d.ts", "dist/cjs/react.d.ts"];
const program = ts.createProgram(entries, { noLib: true, types: [] });
const checker = program.getTypeChecker();
const exported = entries
  .flatMap((entry) => checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(entry))))
  .map((symbol) => (symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol));

const isError = (node) => ts.isClassDeclaration(node) && /extends (\w*Error|Failure)\b/.test(node.getText());
const SECTIONS = {
  Classes: (node) => ts.isClassDeclaration(node) && !isError(node),
  Functions: (node) => ts.isVariableDeclaration(node) || ts.isFunctionDeclaration(node),
  Errors: isError,
  Types: (node) => ts.isInterfaceDeclaration(node) || ts.isTypeAliasDeclaration(node),
};

const wrap = (text) =>
  text
    .replace(/\s+/g, " ")
    .replace(/(.{1,120})( |$)/g, "$1\n")
    .trimEnd();
const summary = (symbol) => wrap(ts.displayPartsToString(symbol.getDocumentationComment(checker)));
const signature = (node) =>
  node
    .getText()
    .replace(/^(export |declare )+/, "")
    .replace(/\s*\n\s*/g, " ");
const withoutDeprecated = (node) => node.getText().replace(/ *\/\*\* @deprecated .*\n.*\n/g, "");
const block = (text) => `\`\`\`typescript\n${text}\n\`\`\``;

function describe(symbol) {
  const [node] = symbol.declarations;
  const parts = [`### ${symbol.name}`, summary(symbol)];
  if (ts.isFunctionDeclaration(node)) return [...parts, block(symbol.declarations.map(signature).join("\n"))];
  if (!ts.isClassDeclaration(node)) return [...parts, block(withoutDeprecated(node).replace(/^export /, ""))];
  const base = node.heritageClauses?.[0].types[0].getText();
  if (base && base !== "Error") parts.push(`It extends [\`${base}\`](#${base.split("<")[0].toLowerCase()}).`);
  const members = new Map();
  for (const member of node.members) {
    const name = member.name?.getText() ?? "constructor";
    if (/^(private|#private|name: string)/.test(member.getText())) continue;
    members.set(name, [...(members.get(name) ?? []), member]);
  }
  for (const [name, overloads] of members) {
    const comment = wrap(ts.getTextOfJSDocComment(overloads[0].jsDoc?.[0].comment) ?? "");
    parts.push(`#### ${symbol.name}.${name}`, block(overloads.map(signature).join("\n")), comment);
  }
  return parts;
}

const parts = [
  "# TypeScript API reference",
  wrap(`This page lists everything that \`flowfabric\` exports, and \`useRun\` with its types from
    \`flowfabric/react\`. For an introduction, see the
    [TypeScript SDK](../../sdk/typescript/README.md). The page is generated from the source by \`npm run reference\`.`),
];
for (const [title, belongs] of Object.entries(SECTIONS)) {
  const symbols = exported.filter(({ declarations }) => belongs(declarations[0]));
  parts.push(`## ${title}`, ...symbols.sort((a, b) => (a.name < b.name ? -1 : 1)).flatMap(describe));
}
console.log(parts.filter(Boolean).join("\n\n"));
