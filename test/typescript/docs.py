"""Type-checks and runs the TypeScript examples of the manual, and the starter that `ff init typescript` writes.

A `ts` block starts with a comment that names a file, such as `// shop.ts`. If a console block with `$ node shop.ts`
follows it, the program must print that block's output. It runs in the built copy of the SDK that run.sh prepares.
"""

import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "test/docs"))

from examples import pattern  # noqa: E402

BLOCK = re.compile(r"^```ts\n(.*?)^```\n(?:\n```console\n\$ node (\S+)\n(.*?)^```\n)?", re.MULTILINE | re.DOTALL)
COMPILE = ["--ignoreConfig", "--noEmit", "--allowImportingTsExtensions", "--skipLibCheck"]
COMPILE += ["--strict", "--module", "nodenext", "--types", "node"]
AT_LEAST = 11


def collect(workspace: pathlib.Path) -> dict[pathlib.Path, str | None]:
    """Saves each block, and returns what it must print. None means that it is only type-checked."""
    expected: dict[pathlib.Path, str | None] = {}
    for page in [ROOT / "sdk/typescript/README.md", *sorted(ROOT.glob("doc/**/*.md"))]:
        text = page.read_text()
        blocks = list(BLOCK.finditer(text))
        if text.count("$ node ") != sum(block[2] is not None for block in blocks):
            sys.exit(f"{page}: each `node` command must directly follow the block that it runs")
        for block in blocks:
            name = re.match(r"// (\S+\.ts)\n", block[1])
            if not name or block[2] not in (None, name[1]):
                sys.exit(f"{page}: start each ts block with a comment that names its file, such as `// shop.ts`")
            file = workspace / "-".join(page.relative_to(ROOT).with_suffix("").parts) / name[1]
            file.parent.mkdir(exist_ok=True)
            file.write_text(block[1])
            expected[file] = block[3]
    subprocess.run([os.environ["FF"], "init", "typescript", workspace / "starter"], check=True, capture_output=True)
    return expected | {workspace / "starter/shop.mts": "mailing: paid 4200 with visa\npaid 4200 with visa\n"}


def is_as_shown(source: pathlib.Path, shown: str) -> bool:
    with tempfile.TemporaryDirectory() as folder:
        ran = subprocess.run(["node", source], cwd=folder, capture_output=True, text=True, timeout=300)
    if ran.returncode == 0 and pattern(shown.strip()).fullmatch(ran.stdout.strip()):
        return True
    print(f"{source}\n--- shows:\n{shown}--- prints:\n{ran.stdout}{ran.stderr}")
    return False


def main() -> int:
    workspace = pathlib.Path("out/docs").resolve()
    shutil.rmtree(workspace, ignore_errors=True)
    workspace.mkdir()
    expected = collect(workspace)
    subprocess.run(["node_modules/.bin/tsc", *COMPILE, *expected], check=True)
    results = [is_as_shown(file, shown) for file, shown in expected.items() if shown is not None]
    print(f"{len(expected)} examples compile, and {sum(results)} of {len(results)} print what is shown")
    return not all(results) or len(results) < AT_LEAST


if __name__ == "__main__":
    sys.exit(main())
