#!/bin/sh
# Tests the packed SDK with real database libraries. It runs in the built copy that run.sh prepares.
set -eu
here=$SOURCE_DIR/test/typescript sdk=$PWD project=$PWD-orms
"$here/install.sh" "$here/orms" "$project"
cd "$project"
# Generating the client needs no schema engine. Naming one stops Prisma from downloading it.
CHECKPOINT_DISABLE=1 PRISMA_SCHEMA_ENGINE_BINARY=/bin/true node_modules/.bin/prisma generate --no-hints
"$sdk/node_modules/.bin/tsc" --strict --skipLibCheck --module nodenext --target es2025 --types node ./*.ts
python3 "$SOURCE_DIR/test/exactly_once/check.py" pg,custom,drizzle,drizzle_postgres,kysely,prisma,postgres,postgres4 \
  node exactly-once-worker.js
exec node --test --test-reporter=spec transactions.test.js
