"""What a Website needs. Pure: the whole logic is here, and is tested without a cluster."""

from windlass import Obj
from windlass_websites.objects import Website


def plan(website: Website) -> list[tuple[str, Obj]]:
    """Return the objects that a Website needs, each with its resource name."""
    name = website["metadata"]["name"]
    spec = website["spec"]
    labels = {"example.org/website": name}
    container = {"name": "site", "image": spec["image"], "ports": [{"containerPort": spec["port"]}]}
    backend = {"service": {"name": name, "port": {"number": 80}}}
    path = {"path": "/", "pathType": "Prefix", "backend": backend}
    return [
        (
            "deployments",
            {
                "kind": "Deployment",
                "spec": {
                    "replicas": spec["replicas"],
                    "selector": {"matchLabels": labels},
                    "template": {"metadata": {"labels": labels}, "spec": {"containers": [container]}},
                },
            },
        ),
        (
            "services",
            {
                "kind": "Service",
                "spec": {
                    "selector": labels,
                    "ports": [{"port": 80, "targetPort": spec["port"]}],
                },
            },
        ),
        (
            "ingresses",
            {
                "kind": "Ingress",
                "spec": {
                    "rules": [{"host": spec["host"], "http": {"paths": [path]}}],
                },
            },
        ),
    ]
