#!/bin/sh
# Lints the GitHub workflows and their scripts, and checks that ./dev dist rejects bad settings before it builds.
set -eu
cd "$SOURCE_DIR"
PATH=$(tool/conda-path actionlint):$PATH
actionlint .github/workflows/*.yml

for repository in flowfabric host/acme/ff 127.0.0.1/ff https://127.0.0.1/acme/ff 127.0.0.1:80/acme/ff 127.0.0.1/acme/..; do
  ./dev dist --repository "$repository" 2>&1 | grep -F "'$repository' is not a valid Go module path"
done
./dev dist --repository 127.0.0.1/acme/ff --registry 127.0.0.1/Acme 2>&1 | grep -F "'127.0.0.1/Acme' is not a valid"
