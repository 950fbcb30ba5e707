"""The objects that the benchmarks create. Two objects with different serial numbers have different specs."""

HOSTNAME = "kubernetes.io/hostname"
PART = {
    "type": "object",
    "properties": {"name": {"type": "string", "pattern": "^[a-z0-9-]+$"}, "size": {"type": "integer"}},
}
WIDGET_SPEC = {
    "type": "object",
    "properties": {
        "limit": {"type": "integer", "default": 100},
        "parts": {"type": "array", "maxItems": 50, "items": PART},
    },
    "x-kubernetes-validations": [{"rule": "self.parts.all(part, part.size <= self.limit)"}],
}
WIDGETS = {
    "metadata": {"name": "widgets.example.com"},
    "spec": {
        "group": "example.com",
        "scope": "Namespaced",
        "names": {"plural": "widgets", "kind": "Widget"},
        "versions": [
            {
                "name": "v1",
                "served": True,
                "storage": True,
                "schema": {"openAPIV3Schema": {"type": "object", "properties": {"spec": WIDGET_SPEC}}},
            }
        ],
    },
}


def node(number):
    name = f"node-{number}"
    capacity = {"cpu": "64", "memory": "256Gi", "pods": "250"}
    return {
        "metadata": {"name": name, "labels": {HOSTNAME: name, "topology.kubernetes.io/zone": f"zone-{number % 3}"}},
        "status": {"capacity": capacity, "allocatable": capacity, "conditions": [{"type": "Ready", "status": "True"}]},
    }


def _template(app, serial, spec):
    container = {
        "name": "main",
        "image": f"example.com/web:{serial}",
        "ports": [{"name": "http", "containerPort": 8080}],
        "env": [{"name": f"OPTION_{index}", "value": f"value-{serial}-{index}"} for index in range(6)],
        "resources": {"requests": {"cpu": "10m", "memory": "16Mi"}, "limits": {"memory": "64Mi"}},
        "readinessProbe": {"httpGet": {"path": "/ready", "port": "http"}},
    }
    return {"metadata": {"labels": {"app": app}}, "spec": {"containers": [container], **spec}}


def pod(name, serial, app="web", **spec):
    template = _template(app, serial, spec)
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name, **template["metadata"]},
        "spec": template["spec"],
    }


def deployment(name, serial, replicas, **spec):
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": name},
        "spec": {
            "replicas": replicas,
            "selector": {"matchLabels": {"app": name}},
            "template": _template(name, serial, spec),
        },
    }


def one_per_node(app):
    """Return the affinity that keeps an application's pods on different nodes."""
    term = {"topologyKey": HOSTNAME, "labelSelector": {"matchLabels": {"app": app}}}
    return {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}


def widget(serial):
    parts = [{"name": f"part-{serial}-{size}", "size": size} for size in range(20)]
    return {
        "apiVersion": "example.com/v1",
        "kind": "Widget",
        "metadata": {"name": f"widget-{serial}"},
        "spec": {"parts": parts},
    }
