"""Small manifests of workloads and Services."""


def workload(kind="Deployment", name="web", hollow=None, pod_spec=None, spec=None, **container):
    """Return a workload with one container. `hollow` has the annotations that tell a simulated pod what to do."""
    annotations = {f"hollow.windlass.dev/{key}": value for key, value in (hollow or {}).items()}
    metadata = {"labels": {"app": name}, "annotations": annotations}
    defaults = {"restartPolicy": "Never"} if kind in ("Job", "CronJob") else {}
    pod = {"containers": [{"name": "main", "image": "app:1", **container}], **defaults, **(pod_spec or {})}
    if kind == "Pod":
        return {"apiVersion": "v1", "kind": kind, "metadata": {"name": name, **metadata}, "spec": pod}
    template, selector = {"metadata": metadata, "spec": pod}, {"matchLabels": {"app": name}}
    version, outer = {
        "Job": ("batch/v1", {"backoffLimit": 1, "template": template}),
        "CronJob": (
            "batch/v1",
            {"schedule": "* * * * *", "jobTemplate": {"spec": {"backoffLimit": 0, "template": template}}},
        ),
        "ReplicationController": ("v1", {"template": template}),
        "StatefulSet": ("apps/v1", {"selector": selector, "serviceName": name, "template": template}),
    }.get(kind, ("apps/v1", {"selector": selector, "template": template}))
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": outer | (spec or {})}


def service(name="web", target=8080, app=None, **spec):
    ports = [{"port": 80, "targetPort": target}]
    return core("Service", name, spec={"selector": {"app": app or name}, "ports": ports, **spec})


def ingress(name="web", backend="web", port=80, **spec):
    path = {"path": "/", "pathType": "Prefix", "backend": {"service": {"name": backend, "port": {"number": port}}}}
    rules = [{"host": f"{name}.example.org", "http": {"paths": [path]}}]
    return core("Ingress", name, apiVersion="networking.k8s.io/v1", spec={"rules": rules, **spec})


def claim(name="data", **spec):
    wanted = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}
    return core("PersistentVolumeClaim", name, spec=wanted | spec)


def core(kind, name, metadata=None, **fields):
    return {"apiVersion": "v1", "kind": kind, "metadata": {"name": name, **(metadata or {})}, **fields}


def mounting(**source):
    """Return the arguments of `workload` for one mounted volume."""
    return {"volumeMounts": [{"name": "v", "mountPath": "/v"}], "pod_spec": {"volumes": [{"name": "v", **source}]}}
