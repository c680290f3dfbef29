"""go get and go install fetch the module from a repository that has the main branch and the release's tags."""

import pytest
from release import FOLDER, MACHINE, ROOT, SOURCE, VERSION, Project, run

MODULE = "127.0.0.1/acme/flowfabric.git/sdk/go"
ORDER_OUTPUT = "charging 4200 cents to visa\nshipping\nreceipt-1"
GIT_CONFIG = """
[url "file:///srv/git/"]
insteadOf = https://127.0.0.1/acme/
[user]
name = Test
email = test@example.com
"""
SAVED_ERROR_PROGRAM = """package main

import ("fmt"; "MODULE")

func main() {
	saved := &flowfabric.Failure{Details: []byte(`{"go_errors": [{"type": "*flowfabric.PanicError"}]}`)}
	fmt.Println(saved.As(new(*flowfabric.PanicError)))
}
"""


@pytest.fixture(scope="module", autouse=True)
def hosted_repository() -> None:
    repository = ROOT / "srv/git/flowfabric.git"
    run("git", "clone", "-q", "--bare", "--depth=1", SOURCE.as_uri(), repository)
    run("git", "-C", repository, "tag", "-f", f"v{VERSION}")
    run("git", "-C", repository, "fetch", "-q", FOLDER / f"flowfabric-go-{VERSION}.bundle", "refs/tags/*:refs/tags/*")
    (ROOT / "root/.gitconfig").write_text(GIT_CONFIG)


@pytest.fixture
def project(project: Project) -> Project:
    project.environment |= {
        "GIT_ALLOW_PROTOCOL": "file:https",
        "GOPRIVATE": "127.0.0.1",
        "GOPROXY": "file:///srv/modules/cache/download",  # has only OpenTelemetry and its dependencies
        "GOSUMDB": "off",
        "GOTOOLCHAIN": "local",
    }
    project.environment["PATH"] += f":/root/go/bin:/opt/ff-{VERSION}-linux-{MACHINE}"
    project.shell(f"go telemetry off && tar -C /opt -xf /release/ff-{VERSION}-linux-{MACHINE}.tar.gz")
    return project


def create_shop(project: Project) -> None:
    """Writes the README's program, with the store as its argument."""
    source = (SOURCE / "sdk/go/examples/order/main.go").read_text()
    project.write("main.go", source.replace('"flowfabric"', f'"os"; "{MODULE}"').replace('"shop.db"', "os.Args[1]"))
    project.shell(f"go mod init 127.0.0.1/acme/shop.git && go get {MODULE}@latest")


def check_shop(project: Project, command: str, postgres_url: str) -> None:
    for store, url in ("shop.db", "sqlite:shop.db"), (postgres_url, postgres_url):
        assert project.shell(f"{command} {store}") == ORDER_OUTPUT
        assert "completed" in project.shell(f"ff --url {url} list --task order")


def test_go_get(project: Project, postgres_url: str) -> None:
    create_shop(project)
    assert project.shell(f"go list -m {MODULE}") == f"{MODULE} v{VERSION}"
    assert project.shell(f"cat $(go list -m -f '{{{{.Dir}}}}' {MODULE})/LICENSE").startswith("Apache License")
    project.shell("go build -o shop")
    check_shop(project, "./shop", postgres_url)


def test_go_install_of_a_program_that_imports_the_sdk(project: Project, postgres_url: str) -> None:
    create_shop(project)
    project.shell("git init -q -b main && git add . && git commit -m Shop && git clone --bare . /srv/git/shop.git")
    project.shell("cd / && go install 127.0.0.1/acme/shop.git@latest")
    check_shop(project, "shop.git", postgres_url)


def test_go_install_of_the_example(project: Project) -> None:
    assert project.shell(f"go install {MODULE}/examples/order@v{VERSION} && order") == ORDER_OUTPUT


def test_starter_imports_the_hosted_module(project: Project) -> None:
    advice = project.shell("ff init go shop 2>&1 >/dev/null").partition("Next: ")[2]
    assert project.shell(advice) == "paid 4200 with visa"


def test_opentelemetry_module_requires_the_same_release(project: Project) -> None:
    project.shell(f"go mod init shop && go get {MODULE}/otelflowfabric@latest")
    project.shell(f"go build {MODULE}/otelflowfabric {MODULE}/flowfabrictest")
    assert project.shell(f"go list -m {MODULE}") == f"{MODULE} v{VERSION}"
    project.shell(f"""grep -r 'Tracer("flowfabric"' /root/go/pkg/mod/{MODULE}/otelflowfabric@v{VERSION}""")


def test_errors_saved_under_the_path_of_the_main_branch_still_match(project: Project) -> None:
    project.write("main.go", SAVED_ERROR_PROGRAM.replace("MODULE", MODULE))
    assert project.shell("go mod init shop && go mod tidy && go run .") == "true"
