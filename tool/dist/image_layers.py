"""Writes the archives that packaging/Dockerfile.release adds to the image. Nothing in them is executed."""

import getpass
from pathlib import Path

from .archives import append_to_tar, extract_programs
from .source import run

# base-files identifies the Debian release. The ff-server script and the health check need BusyBox.
PACKAGES = ("base-files", "busybox-static", "ca-certificates", "tzdata")
COMMANDS = ("cat", "dirname", "env", "grep", "id", "ls", "readlink", "rm", "sh", "sleep", "tar", "wget")
USER_ID = 999
DATA_DIR = "var/lib/flowfabric"


def download_packages(architecture: str, folder: Path) -> list[Path]:
    """Uses this machine's Debian mirror, without changing the machine's package lists."""
    (folder / "lists/partial").mkdir(parents=True)
    (folder / "status").touch()
    settings = {
        "APT::Architecture": architecture,
        "APT::Architectures": architecture,
        "APT::Sandbox::User": getpass.getuser(),
        "Acquire::Languages": "none",
        "Dir::State": folder,
        "Dir::State::status": folder / "status",
        "Dir::Cache": folder,
    }
    apt_get = ["apt-get", "-qq", *(f"-o{name}={value}" for name, value in settings.items())]
    run(*apt_get, "update")
    run(*apt_get, "download", *PACKAGES, cwd=folder)
    return sorted(folder.glob("*.deb"))


def unpack_packages(packages: list[Path], root: Path) -> None:
    """Also records the packages in dpkg's status file, where vulnerability scanners look for them."""
    status = ""
    for package in packages:
        run("dpkg-deb", "-x", package, root)
        status += run("dpkg-deb", "-f", package) + "\nStatus: install ok installed\n\n"
    (root / "var/lib/dpkg/status").write_text(status, "utf-8")


def configure_base(root: Path) -> None:
    """Does the work of the packages' installation scripts."""
    certificates = sorted((root / "usr/share/ca-certificates/mozilla").glob("*.crt"))
    bundle = b"".join(path.read_bytes().rstrip() + b"\n" for path in certificates)
    (root / "etc/ssl/certs/ca-certificates.crt").write_bytes(bundle)
    (root / "usr/lib/ssl").mkdir()
    (root / "usr/lib/ssl/cert.pem").symlink_to("/etc/ssl/certs/ca-certificates.crt")  # OpenSSL's default
    for command in COMMANDS:
        (root / "bin" / command).symlink_to("busybox")
    (root / "etc/passwd").write_text(
        f"root:x:0:0::/root:/bin/sh\nflowfabric:x:{USER_ID}:{USER_ID}::/{DATA_DIR}:/bin/sh\n"
    )
    (root / "etc/group").write_text(f"root:x:0:\nflowfabric:x:{USER_ID}:\n")
    (root / "tmp").chmod(0o1777)


def write_layers(architecture: str, wheel: Path, context: Path, work: Path) -> None:
    base, programs = work / "base", work / "programs"
    unpack_packages(download_packages(architecture, work / "apt"), base)
    configure_base(base)
    base_tar = context / f"base-{architecture}.tar"
    append_to_tar(base_tar, base)
    (base / DATA_DIR).mkdir(0o700)
    append_to_tar(base_tar, base, DATA_DIR, owner=USER_ID)

    extract_programs(wheel, programs / "usr/bin", programs / "usr/share/doc/flowfabric")
    append_to_tar(context / f"programs-{architecture}.tar", programs)
