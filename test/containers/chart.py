"""Follows the Kubernetes guide on a real control plane, and checks deploys and an outage against a ledger."""

import json
from dataclasses import dataclass
from pathlib import Path

import pytest
from servers import Postgres, free_port, running, temporary_folder, until

from .control_plane import PACKAGES, ControlPlane
from .runner import Pod, Runner
from .tools import CHART, HELM, ROOT, guide_blocks, shell, tool_environment, write_guide_values

CREATE_SECRETS, INSTALL = (block.strip() for block in guide_blocks("bash")[:2])
RUNS = 4
STEPS = ("download", "encode", "publish")
SHOP = f"""
import os, time
from pathlib import Path
from flowfabric import App

app, folder = App(os.environ["FF_URL"]), Path(__file__).parent

def perform(batch, number, step):
    with open(folder / f"{{batch}}.ledger", "a") as ledger:
        ledger.write(f"{{number}} {{step}} {{Path.cwd().name}}\\n")
    while step == "encode" and not (folder / f"{{batch}}.go").exists():
        time.sleep(0.1)

@app.task(queue="video", retries=0, timeout="1h")
def transcode(task, batch: str, number: int):
    for step in {STEPS}:
        task.step(step, perform, batch, number, step)
"""


@dataclass
class Cluster:
    folder: Path
    environment: dict[str, str]
    postgres: Postgres
    api: ControlPlane
    runner: Runner

    def shell(self, script: str) -> str:
        return shell(script, self.environment)

    def ff(self, words: str) -> str:
        return self.shell(
            f"FF_API_TOKEN=$(head -n 1 ops.txt) ff --url http://127.0.0.1:{self.runner.service_port} {words}"
        )

    def active(self, component: str) -> list[Pod]:
        return [pod for pod in self.runner.pods(component) if pod.kill_at is None]

    def ledger(self, batch: str) -> list[list[str]]:
        return [line.split() for line in (self.folder / f"{batch}.ledger").read_text().splitlines()]

    def start_runs(self, batch: str) -> None:
        """Returns once each run is blocked in its second step."""
        for number in range(RUNS):
            self.ff(f"submit transcode '{json.dumps({'batch': batch, 'number': number})}' --key {batch}-{number}")
        until(lambda: len(self.ledger(batch)) >= 2 * RUNS, "the runs to start")

    def finish_runs(self, batch: str) -> set[str]:
        """Checks that each step took effect once, and returns the pods that ran the last step."""
        (self.folder / f"{batch}.go").touch()
        for number in range(RUNS):
            self.ff(f"wait {batch}-{number} --timeout 4m")
        ledger = sorted(self.ledger(batch))
        assert [entry[:2] for entry in ledger] == [[str(run), step] for run in range(RUNS) for step in STEPS], ledger
        return {pod for _, step, pod in ledger if step == STEPS[-1]}


def invalid_values_are_rejected(cluster: Cluster) -> None:
    cluster.shell(f"helm lint --strict {CHART} --values values.yaml --values autoscaling.yaml")
    for value, message in (
        ("store.existingSecret=", "Set store.existingSecret"),
        ("access.existingSecret=", "Set access.existingSecret"),
        ("ingress.enabled=true", "Set ingress.host"),
        ("ingress.enabled=true,ingress.host=a,ingress.tls=false,ingress.tlsSecret=b", "Remove one of them"),
        ("monitoring.existingSecret=", "Set monitoring.existingSecret"),
        ("workers.video.graceSeconds=5m", "want integer"),
        ("workers.video.grace=5", "not allowed"),
        ("workers.video.command={npx,flowfabric,work}", "may not pass on SIGTERM"),
        ("workers.video.command={/bin/sh,-c,work}", "may not pass on SIGTERM"),
        ("workers.video.args={--grace,5m}", "Set graceSeconds instead"),
        ("server.podSpec.containers[0].name=proxy", "would replace"),
        ("workers.video.autoscaling.min=21", "min is 21, but must be at most max, which is 20"),
    ):
        with pytest.raises(AssertionError, match=message):
            cluster.shell(f"helm template {CHART} --values values.yaml,autoscaling.yaml --set '{value}'")


def workers_get_grace_and_probes_unless_they_opt_out(cluster: Cluster) -> None:
    render = f"helm template {CHART} --values values.yaml --show-only templates/workers.yaml --set-json"
    manifest = cluster.shell(f"""{render} 'workers.video.args=["--processes=2"]'""")
    assert all(part in manifest for part in ("--processes=2", "--grace=300s", "livenessProbe")), manifest
    assert "minReadySeconds: 20" in manifest, "a worker that soon crashes would replace a working one"
    manifest = cluster.shell(f"{render} 'workers.video.args=[],workers.video.probes=false'")
    assert "--grace" not in manifest and "Probe" not in manifest, manifest


def every_pod_takes_env_from(cluster: Cluster) -> None:
    sources = "server.envFrom[0].secretRef.name=for-servers,workers.video.envFrom[0].secretRef.name=for-workers"
    manifest = cluster.shell(f"helm template {CHART} --values values.yaml --set '{sources}'")
    assert (manifest.count("for-servers"), manifest.count("for-workers")) == (2, 1), manifest


def render(cluster: Cluster, settings: str) -> str:
    return cluster.shell(f"helm template {CHART} --values values.yaml --set '{settings}'")


def every_pod_takes_metadata_and_keeps_its_security_context(cluster: Cluster) -> None:
    settings = "podLabels.team=sales,podAnnotations.mesh=inject,podSecurityContext.fsGroup=1000"
    manifest = render(cluster, f"{settings},workers.video.podLabels.team=media")
    parts = "sales", "media", "inject", "fsGroup: 1000", "runAsNonRoot: true", "RuntimeDefault"
    assert [manifest.count(part) for part in parts] == [2, 1, 3, 3, 3, 3], manifest


def servers_get_a_temporary_folder_unless_they_have_one(cluster: Cluster) -> None:
    manifest = render(cluster, "server.replicas=1")
    assert "mountPath: /tmp" in manifest and "safe-to-evict-local-volumes: flowfabric-tmp" in manifest, manifest
    annotation = r"podAnnotations.cluster-autoscaler\.kubernetes\.io/safe-to-evict-local-volumes"
    assert "safe-to-evict-local-volumes: cache,flowfabric-tmp" in render(cluster, f"{annotation}=cache")
    manifest = render(cluster, "server.volumeMounts[0].name=own,server.volumeMounts[0].mountPath=/tmp")
    assert "emptyDir" not in manifest and "flowfabric-tmp" not in manifest, manifest


def ingress_has_tls_unless_it_is_turned_off(cluster: Cluster) -> None:
    ingress = "ingress.enabled=true,ingress.host=ff.example.com"
    assert 'tls:\n    - hosts: ["ff.example.com"]' in render(cluster, ingress)
    assert 'secretName: "certificate"' in render(cluster, f"{ingress},ingress.tlsSecret=certificate")
    assert "tls:" not in render(cluster, f"{ingress},ingress.tls=false")


def alert_rules_can_be_changed_or_omitted(cluster: Cluster) -> None:
    rules = "monitoring.enabled=true,monitoring.existingSecret=metrics,monitoring.rules"
    manifest = render(cluster, f"{rules}.FlowFabricWorkFails.for=77m,{rules}.FlowFabricAbsent=false")
    assert "for: 77m" in manifest and "FlowFabricServerDown" in manifest and "FlowFabricAbsent" not in manifest
    assert "PrometheusRule" not in render(cluster, f"{rules}=false")
    with pytest.raises(AssertionError, match="has no such alert"):
        render(cluster, f"{rules}.Misspelled=false")


def installs_under_restricted(cluster: Cluster) -> None:
    cluster.shell("kubectl label namespace default pod-security.kubernetes.io/enforce=restricted")
    cluster.shell(CREATE_SECRETS)
    with pytest.raises(AssertionError, match="violates PodSecurity"):
        cluster.shell("kubectl run unrestricted --image=none --dry-run=server")
    cluster.shell(INSTALL)
    assert [pod.readiness for pod in cluster.active("server") + cluster.active("worker-video")] == ["ready"] * 3
    cluster.ff("tasks resume transcode")  # the guide's token can operate
    budget = "/apis/policy/v1/namespaces/default/poddisruptionbudgets/flowfabric"
    until(lambda: cluster.api.request("GET", budget)["status"]["disruptionsAllowed"] == 1)


def rollout_repeats_no_step(cluster: Cluster) -> None:
    old = cluster.active("server") + cluster.active("worker-video")
    hook = "{.spec.template.spec.containers[0].lifecycle.preStop.exec.command[0]}"
    assert cluster.shell(f"kubectl get deployment flowfabric -o 'jsonpath={hook}'") == "sleep", "requests would fail"
    cluster.start_runs("rollout")
    cluster.shell("sed -i 's/shop:1.0/shop:1.1/; s/acme.flowfabric/&, tag: next/' values.yaml")
    cluster.shell(f"{INSTALL} --set schema.raise=true")
    until(lambda: all(pod.kill_at for pod in old) and "waiting up to 299 s" in old[-1].log.read_text(), "SIGTERM")
    cluster.finish_runs("rollout")
    assert [pod.process.wait(240) for pod in old] == [0, 0, 0]


def schema_job_can_run_twice(cluster: Cluster) -> None:
    jobs = cluster.runner.pods("schema") + cluster.runner.pods("raise")
    assert [(pod.process.returncode, "PostgreSQL" in pod.log.read_text()) for pod in jobs] == [(0, True)] * 3


def database_outage_fails_no_liveness_probe(cluster: Cluster) -> None:
    pods = cluster.active("server") + cluster.active("worker-video")
    period = "{.spec.template.spec.containers[0].readinessProbe.periodSeconds}"
    assert cluster.shell(f"kubectl get deployment flowfabric -o 'jsonpath={period}'") == "1", "leases would expire"
    cluster.start_runs("outage")
    cluster.postgres.stop()
    until(lambda: [pod.readiness for pod in pods] == ["store", "store", "server"], "the outage")
    await_probes(pods[-1])
    cluster.postgres.start()
    until(lambda: all(pod.readiness == "ready" for pod in pods), "the recovery")
    cluster.finish_runs("outage")
    assert {result for pod in pods for result in pod.liveness} == {"ready"}


def wrong_url_stops_the_rollout(cluster: Cluster) -> None:
    [old] = cluster.active("worker-video")
    cluster.shell(f"{INSTALL.removesuffix('--wait')} --set workers.video.env.FF_URL=http://127.0.0.1:{free_port()}")
    [new] = until(lambda: cluster.active("worker-video")[1:], "the new pod")
    until(lambda: "waiting for the server" in new.log.read_text(), "the warning")
    await_probes(new)
    cluster.start_runs("wrong")
    assert cluster.finish_runs("wrong") == {old.name}
    assert (old.kill_at, new.readiness, set(new.liveness)) == (None, "starting", {"ready"})


def optional_resources_are_accepted(cluster: Cluster) -> None:
    cluster.api.define_resource("keda.sh", "v1alpha1", "ScaledObject")
    for kind in "ServiceMonitor", "PrometheusRule":
        cluster.api.define_resource("monitoring.coreos.com", "v1", kind)
    certificate = {
        "podSpec": {"volumes": [{"name": "ca", "secret": {"secretName": "ca"}}]},
        "volumeMounts": [{"name": "ca", "mountPath": "/ca"}],
    }
    values = {
        "server": certificate,
        "workers": {"video": certificate | {"args": []}},
        "schema": {"existingSecret": "owner", "raise": True},
        "monitoring": {"existingSecret": "metrics", "labels": {"release": "prometheus"}},
        "ingress": {"enabled": True, "host": "ff.example.com", "className": "nginx", "tlsSecret": "tls"},
    }
    (cluster.folder / "all.json").write_text(json.dumps(values))
    created = cluster.shell(
        f"helm template other {CHART} --values values.yaml,autoscaling.yaml,all.json |"
        "kubectl create --dry-run=server --validate=strict --warnings-as-errors --output=name --filename=-"
    )
    kinds = {name.split("/")[0].split(".")[0] for name in created.split()}
    assert kinds >= {"ingress", "scaledobject", "servicemonitor", "prometheusrule", "configmap"}, created


def await_probes(pod: Pod) -> None:
    wanted = len(pod.liveness) + 6  # the chart's failureThreshold
    until(lambda: len(pod.liveness) >= wanted, "more probes")


CHECKS = (  # each continues with the release that the previous one has left
    invalid_values_are_rejected,
    workers_get_grace_and_probes_unless_they_opt_out,
    every_pod_takes_env_from,
    every_pod_takes_metadata_and_keeps_its_security_context,
    servers_get_a_temporary_folder_unless_they_have_one,
    ingress_has_tls_unless_it_is_turned_off,
    alert_rules_can_be_changed_or_omitted,
    installs_under_restricted,
    rollout_repeats_no_step,
    schema_job_can_run_twice,
    database_outage_fails_no_liveness_probe,
    wrong_url_stops_the_rollout,
    optional_resources_are_accepted,
)


def main() -> None:
    with temporary_folder() as folder, running(Postgres(folder)) as postgres:
        environment = tool_environment(folder, HELM, *PACKAGES)
        environment["PYTHONPATH"] += f":{folder}"
        write_guide_values(folder)
        (folder / "packaging").symlink_to(ROOT / "packaging")
        (folder / "shop.py").write_text(SHOP)
        with ControlPlane(environment).running() as api, Runner(api, environment).running() as runner:
            cluster = Cluster(folder, environment | {"DATABASE_URL": postgres.url}, postgres, api, runner)
            for check in CHECKS:
                check(cluster)
                print(f"ok {check.__name__}", flush=True)


if __name__ == "__main__":
    main()
