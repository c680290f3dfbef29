"""Packages the Helm chart."""

import shutil
from pathlib import Path

from .source import ROOT, VERSION, run

DEFAULT_IMAGE = "\n  repository: flowfabric"


def write_chart(registry: str | None, output: Path, work: Path) -> None:
    chart = work / "chart"
    shutil.copytree(ROOT / "packaging/helm/flowfabric", chart)
    if registry:
        path = chart / "values.yaml"
        values = path.read_text("utf-8")
        if values.count(DEFAULT_IMAGE) != 1:
            raise ValueError(f"the chart's values.yaml must have exactly one line '{DEFAULT_IMAGE.strip()}'")
        path.write_text(values.replace(DEFAULT_IMAGE, f"\n  repository: {registry}/flowfabric"), "utf-8")
    helm = Path(run("tool/conda-path", "kubernetes-helm=4.2"), "helm")
    run(helm, "package", chart, "--version", VERSION, "--app-version", VERSION, "--destination", work)
    # Helm's file name is also that of the npm package.
    (work / f"flowfabric-{VERSION}.tgz").rename(output / f"flowfabric-chart-{VERSION}.tgz")
