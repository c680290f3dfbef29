"""Builds all files of a release from the current commit, in build/dist. It uploads nothing."""

import argparse
import hashlib
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from .archives import WHEEL_TAGS, write_archive
from .chart import write_chart
from .go_module import module_path, write_bundle
from .image import write_image
from .source import BUILD, ROOT, run

OUTPUT = BUILD / "dist"
# Go's rules for module paths: a lower-case host with a dot, no port, and no element that starts or ends with a dot.
REPOSITORY = re.compile(r"[a-z0-9][a-z0-9-]*(\.[a-z0-9-]+)+(/[\w~-]+(\.[\w~-]+)*){2,}", re.ASCII)
REGISTRY = re.compile(r"[a-z0-9][a-z0-9.-]*(:[0-9]+)?(/[a-z0-9][a-z0-9._-]*)*")


def parse_repository(value: str) -> str:
    if not REPOSITORY.fullmatch(value):
        raise argparse.ArgumentTypeError(
            f"'{value}' is not a valid Go module path. Use HOST/OWNER/NAME without a scheme or a port, "
            "such as git.example.com/acme/flowfabric."
        )
    # Go rejects the suffix for these hosts, and needs it for a plain Git server.
    return value.removesuffix(".git") if value.startswith(("github.com/", "bitbucket.org/")) else value


def parse_registry(value: str) -> str:
    if not REGISTRY.fullmatch(value):
        raise argparse.ArgumentTypeError(
            f"'{value}' is not a valid registry. Use lower case and no scheme, such as registry.example.com/acme."
        )
    return value


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev dist", description=__doc__)
    parser.add_argument(
        "--repository",
        required=True,
        type=parse_repository,
        metavar="HOST/OWNER/NAME",
        help="where this repository is hosted, which sets the Go module's path; append .git for a plain Git server",
    )
    parser.add_argument(
        "--registry",
        type=parse_registry,
        metavar="HOST/PATH",
        help="where you will push the image; the chart then uses HOST/PATH/flowfabric by default",
    )
    parser.add_argument(
        "--native",
        action="store_true",
        help="build only for this machine's platform, without the Debian packages and the tests of ./dev package",
    )
    return parser.parse_args()


def build_packages(repository: str, native: bool) -> list[Path]:
    folders = [BUILD / "wheels", BUILD / "npm", *([] if native else [BUILD / "release/packages"])]
    for folder in folders:
        shutil.rmtree(folder, ignore_errors=True)  # may have the files of another version
    # The builds would fall back to the system's SQLite, which a release must not contain.
    subprocess.run(["sh", "-ec", "PATH=$(tool/cargo-path):$PATH; tool/fetch-sqlite"], cwd=ROOT, check=True)
    commands = [["./dev", "package", "npm"], ["tool/wheels", "--native"]] if native else [["./dev", "package"]]
    for command in commands:
        subprocess.run(command, cwd=ROOT, env=os.environ | {"FF_GO_MODULE": module_path(repository)}, check=True)
    return [package for folder in folders for package in folder.iterdir()]


def write_checksums(folder: Path) -> None:
    lines = [f"{hashlib.sha256(path.read_bytes()).hexdigest()}  {path.name}\n" for path in sorted(folder.iterdir())]
    (folder / "SHA256SUMS").write_text("".join(lines))


def write_release(packages: list[Path], platforms: list[str], repository: str, registry: str | None) -> None:
    """Replaces the output folder only when the new one is complete. It is flat, like the assets of a GitHub release."""
    with tempfile.TemporaryDirectory(prefix="dist-", dir=BUILD) as temporary:
        work = Path(temporary)
        output = work / "output"
        output.mkdir()
        for package in packages:
            shutil.copy(package, output)
        for platform in platforms:
            write_archive(platform, output, work)
        write_bundle(repository, output, work)
        write_chart(registry, output, work)
        write_image(repository, platforms, output, work)
        write_checksums(output)
        shutil.rmtree(OUTPUT, ignore_errors=True)
        output.rename(OUTPUT)


def main() -> None:
    arguments = parse_arguments()
    if not shutil.which("apt-get"):
        sys.exit("dist: cannot find apt-get. Run this command on Debian, whose packages are the base of the image.")
    if changes := run("git", "diff", "--name-only", "HEAD"):
        sys.exit(f"dist: a release is built from a commit. Commit or stash your changes to these files:\n{changes}")
    os.umask(0o022)  # the image's user must be able to read its files
    packages = build_packages(arguments.repository, arguments.native)
    platforms = [f"linux-{os.uname().machine}"] if arguments.native else list(WHEEL_TAGS)
    write_release(packages, platforms, arguments.repository, arguments.registry)
    for path in sorted(OUTPUT.iterdir()):
        print(f"{path.stat().st_size / 1e6:6.1f} MB  {path.relative_to(ROOT)}")


if __name__ == "__main__":
    try:
        main()
    except subprocess.CalledProcessError as error:
        sys.exit(f"dist: '{' '.join(map(str, error.cmd))}' failed with exit status {error.returncode}")
