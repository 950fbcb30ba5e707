"""Inputs for a cluster whose containers are simulated."""

import json

from feature_costs.workloads import config_map, count, deployment, fill, service, wait

from tests.support import queues

RUNTIME = "hollow"
OPTIONS = ("--max-pods", "4000")


def pods(cluster):
    """1,000 pods on one node, with what reads them all."""
    fill(cluster, 1000)
    for command in ("why -A", "queues", "usage -A", "top pods -A", "top nodes"):
        cluster.windlass(*command.split(), check=False)
    for path in ("stats/summary", "metrics", "metrics/cadvisor", "metrics/resource", "pods"):
        cluster.api.send("GET", f"/api/v1/nodes/node1/proxy/{path}")
    for kind in ("deployments", "services"):
        cluster.request("DELETE", f"{cluster.api.path(kind, 'default')}?fieldSelector=metadata.name!=kubernetes")
    wait(lambda: not count(cluster, "pods", "default"))
    for path in ("pods", "usage", "usage?steps=48&sinceSeconds=86400"):
        cluster.api.send("GET", f"/history.windlass.dev/v1/{path}")
    cluster.windlass("usage", "-A")


def mistakes(cluster):
    """300 Deployments that do not work, each with a Service whose selector is mistyped."""
    for number in range(300):
        name = f"orders-backend-{number}"
        cluster.create("default", deployment(name, 1, nodeSelector={"disk": "none"}), service(name, f"{name}x"))
    wait(lambda: count(cluster, "pods", "default") == 300)
    wait(lambda: "SelectsNothing" in cluster.api.send("GET", "/windlass.dev/diagnosis?all=true")[1])
    cluster.windlass("why", "-A", check=False)


def queued_jobs(cluster):
    """1,000 Jobs of 50 shapes that wait in a Queue, and an array of 1,000 tasks."""
    cluster.create("", queues.queue("batch"))
    cluster.create("default", queues.job("array", "batch", pods=1000, cpu="1m"))
    for number in range(1000):
        cluster.create("default", queues.job(f"job-{number}", "batch", cpu=f"{500 + number % 50}m"))
    wait(lambda: cluster.get("queue", "batch").get("status", {}).get("waiting", 0) > 900)
    for command in ("queues", "runs", "why"):
        cluster.windlass(command, check=False)


def releases(cluster):
    """Three releases of 1,000 objects, and a rollback."""
    file = cluster.data_dir.with_name("application.json")
    for version in range(3):
        settings = {f"KEY_{number}": f"value {number} of version {version}" for number in range(20)}
        items = [config_map(f"settings-{number}", settings) for number in range(500)]
        items += [deployment(f"web-{number}", 0, image=f"web:{version}") for number in range(500)]
        file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
        cluster.windlass("apply", "-f", str(file), "--applyset", "shop")
    cluster.windlass("releases")
    cluster.windlass("rollback", "shop", "1", "--yes")


INPUTS = (pods, mistakes, queued_jobs, releases)
