"""Builds packaging/Dockerfile.release as a multi-platform OCI archive.

That file only adds archives and sets metadata, so the build needs neither root nor a container engine. Buildah would
also omit the health check from an OCI image.
"""

import gzip
import hashlib
import json
import re
import shutil
import time
from pathlib import Path
from typing import Any

from .archives import append_to_tar, wheel_name
from .image_layers import write_layers
from .source import BUILD, ROOT, VERSION, commit_id, commit_time

ARCHITECTURES = {"linux-x86_64": "amd64", "linux-aarch64": "arm64"}
DOCKERFILE = ROOT / "packaging/Dockerfile.release"
CONTEXT = BUILD / "image"
MEDIA_TYPE = "application/vnd.oci.image."
Json = dict[str, Any]


def parse_health_check(argument: str) -> Json:
    options, _, command = argument.partition(" CMD ")
    durations = re.findall(r"--([a-z-]+)=(\d+)s", options)
    if len(durations) != len(options.split()):
        raise ValueError(f"{DOCKERFILE}: HEALTHCHECK options must be durations in seconds, but found '{options}'")
    fields = {name.title().replace("-", ""): int(seconds) * 10**9 for name, seconds in durations}
    return {"Test": ["CMD", *json.loads(command)], **fields}


def parse_dockerfile(architecture: str) -> tuple[list[Path], Json]:
    """Returns the layers and the runtime configuration."""
    layers = []
    config: Json = {}
    for line in DOCKERFILE.read_text("utf-8").replace("\\\n", "").splitlines():
        argument = line.partition(" ")[2]
        match line.split():
            case [] | ["#", *_] | ["FROM", "scratch"] | ["ARG", "TARGETARCH"]:
                pass
            case ["ADD", archive, "/"]:
                layers.append(CONTEXT / archive.replace("${TARGETARCH}", architecture))
            case ["USER", user]:
                config["User"] = user
            case ["ENV", *variables]:
                config.setdefault("Env", []).extend(variables)
            case ["VOLUME", path]:
                config.setdefault("Volumes", {})[path] = {}
            case ["EXPOSE", port]:
                config.setdefault("ExposedPorts", {})[f"{port}/tcp"] = {}
            case ["HEALTHCHECK", *_]:
                config["Healthcheck"] = parse_health_check(argument)
            case ["ENTRYPOINT", *_]:
                config["Entrypoint"] = json.loads(argument)
            case _:
                raise ValueError(f"{DOCKERFILE}: ./dev dist does not support the instruction '{line}'")
    return layers, config


def digest_of(content: bytes) -> str:
    return f"sha256:{hashlib.sha256(content).hexdigest()}"


def add_blob(layout: Path, kind: str, content: bytes) -> Json:
    """Returns the blob's descriptor."""
    digest = digest_of(content)
    (layout / "blobs" / digest.replace(":", "/")).write_bytes(content)
    return {"mediaType": MEDIA_TYPE + kind, "digest": digest, "size": len(content)}


def add_manifest(layout: Path, kind: str, **fields: object) -> Json:
    return add_blob(layout, kind, json.dumps({"schemaVersion": 2, "mediaType": MEDIA_TYPE + kind, **fields}).encode())


def add_image(layout: Path, architecture: str, repository: str) -> Json:
    paths, config = parse_dockerfile(architecture)
    labels = {"source": f"https://{repository}", "version": VERSION, "revision": commit_id()}
    config["Labels"] = {f"org.opencontainers.image.{name}": value for name, value in labels.items()}
    layers = [path.read_bytes() for path in paths]
    platform = {"os": "linux", "architecture": architecture}
    created = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(commit_time()))
    description = {
        **platform,
        "created": created,
        "config": config,
        "rootfs": {"type": "layers", "diff_ids": [digest_of(layer) for layer in layers]},
        "history": [{"created": created, "created_by": f"ADD {path.name} /"} for path in paths],
    }
    manifest = add_manifest(
        layout,
        "manifest.v1+json",
        config=add_blob(layout, "config.v1+json", json.dumps(description).encode()),
        layers=[add_blob(layout, "layer.v1.tar+gzip", gzip.compress(layer, 6, mtime=0)) for layer in layers],
    )
    return manifest | {"platform": platform}


def write_image(repository: str, platforms: list[str], output: Path, work: Path) -> None:
    layout = work / "oci"
    (layout / "blobs/sha256").mkdir(parents=True)
    shutil.rmtree(CONTEXT, ignore_errors=True)
    CONTEXT.mkdir()
    images = []
    for platform, architecture in ARCHITECTURES.items():
        if platform in platforms:
            write_layers(architecture, output / wheel_name(platform), CONTEXT, work / architecture)
            images.append(add_image(layout, architecture, repository))
    index = add_manifest(layout, "index.v1+json", manifests=images)
    index["annotations"] = {"org.opencontainers.image.ref.name": f"flowfabric:{VERSION}"}
    (layout / "index.json").write_text(json.dumps({"schemaVersion": 2, "manifests": [index]}))
    (layout / "oci-layout").write_text(json.dumps({"imageLayoutVersion": "1.0.0"}))
    append_to_tar(output / f"flowfabric-image-{VERSION}.oci.tar", layout)
