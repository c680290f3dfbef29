#!/bin/sh
# `python -m flowfabric work --reload` restarts only when a file changes, whatever the file system's clock says.
. "$(dirname "$0")/../lib.inc"
export PYTHONPATH="$SOURCE_DIR/sdk/python" PYTHONDONTWRITEBYTECODE=1 FLOWFABRIC_SERVER="${FFSERVER:?}"

# The first import edits the file that it has already read, as a user may do during a slow import.
cat >shop.py <<'PY'
import os, pathlib, time
from flowfabric import App, Task
app = App("shop.db")

@app.task()
def version(task: Task) -> str:
    time.sleep(1)  # long enough for the worker to look at its files
    return "one"

with open("imports", "a") as imports:
    print("imported", file=imports)
source = pathlib.Path(__file__)
if (edited := source.read_text().replace('"o' 'ne"', '"two"')) != source.read_text():
    source.write_text(edited)
    os.utime(source, (0, time.time() + 86400))
PY
python3 -m flowfabric work shop:app --reload 2>log &
worker=$!
ids="$ids $worker"
has_restarted() { [ -e imports ] && [ "$(lines imports)" -ge 2 ]; }
until_true 120 has_restarted || fail "the change was not noticed: $(cat log)"
expect 0 --url sqlite:shop.db -q submit version '{}' --wait
has out two
equal "$(lines imports)" 2 'imports of a file whose time is in the future'
kill "$worker"
wait "$worker" || [ $? = 143 ]
