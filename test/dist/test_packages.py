"""pip and npm install the release's files, and the programs of the READMEs run on them."""

import re

from release import FOLDER, MACHINE, SOURCE, VERSION, Project, run


def readme_program(page: str, language: str, store: str) -> str:
    [source] = re.findall(rf"```{language}\n(\S+ shop\.\w+\n.*?)```", (SOURCE / page).read_text(), re.DOTALL)
    return source.replace('"shop.db"', f'"{store}"')


def test_checksums_cover_every_file(project: Project) -> None:
    checked = project.shell("cd /release && sha256sum --check SHA256SUMS").splitlines()
    assert set(checked) == {f"{path.name}: OK" for path in FOLDER.iterdir() if path.name != "SHA256SUMS"}


def test_pip_install(project: Project, postgres_url: str) -> None:
    project.shell("python3 -m venv .venv && .venv/bin/pip install --no-index --find-links /release flowfabric")
    for store, url in ("shop.db", "sqlite:shop.db"), (postgres_url, postgres_url):
        project.write("shop.py", readme_program("README.md", "python", store))
        assert project.shell(".venv/bin/python shop.py") == "charging 4200 cents to visa\nshipped, receipt-1"
        assert "completed" in project.shell(f".venv/bin/ff --url {url} list --task order")
    [sqlite] = re.findall(r"SQLite ([\d.]+)", project.shell(".venv/bin/ff --url sqlite:shop.db call read_config"))
    assert [int(part) for part in sqlite.split(".")] >= [3, 51, 3], "this SQLite has the WAL-reset bug"


def test_npm_install(project: Project, postgres_url: str) -> None:
    architecture = {"x86_64": "x64", "aarch64": "arm64"}[MACHINE]
    project.environment |= {"npm_config_update_notifier": "false", "npm_config_offline": "true"}
    project.write("package.json", '{"type": "module"}')
    project.shell(f"npm install /release/flowfabric-{VERSION}.tgz /release/flowfabric-linux-{architecture}-*.tgz")
    for store, url in ("shop.db", "sqlite:shop.db"), (postgres_url, postgres_url):
        project.write("shop.ts", readme_program("sdk/typescript/README.md", "ts", store))
        assert project.shell("node shop.ts") == "shipped, paid 4200 with visa"
        assert "completed" in project.shell(f"npx ff --url {url} list --task order")


def test_chart_uses_the_image_of_the_release() -> None:
    values = "store.existingSecret=store,access.existingSecret=access,monitoring.enabled=true"
    values += ",monitoring.existingSecret=metrics"
    manifests = run("helm", "template", FOLDER / f"flowfabric-chart-{VERSION}.tgz", "--set", values)
    assert set(re.findall(r'image: "?([^"\s]+)', manifests)) == {f"flowfabric:{VERSION}"}
