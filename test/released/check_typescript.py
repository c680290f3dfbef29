"""The last release's TypeScript SDK passes its conformance scenarios against the server that FFSERVER names.

With FF_SOAK, it runs all of them.
"""

import json
import os
import subprocess
import sys

from servers import temporary_folder
from staging.releases import ROOT, previous_release

SCENARIOS = "" if os.environ.get("FF_SOAK") else "^(steps|lost|signals|cancelled)"


def main() -> None:
    release = previous_release()
    with temporary_folder() as work:
        driver = release.build_typescript_driver("scenarios", work / "driver", release.source)
        zod = json.loads((release.source / "sdk/typescript/package.json").read_text())["devDependencies"]["zod"]
        install = ["npm", "install", "--prefer-offline", "--ignore-scripts", "--no-audit", "--no-update-notifier"]
        subprocess.run([*install, "--prefix", work, f"zod@{zod}"], check=True)
        scenarios = release.source / "sdk/conformance/scenarios.json"
        runner = [sys.executable, ROOT / "sdk/conformance/run.py", "--file", scenarios, "--name", SCENARIOS]
        subprocess.run([*runner, *driver], env=os.environ | {"FLOWFABRIC_SERVER": os.environ["FFSERVER"]}, check=True)


if __name__ == "__main__":
    main()
