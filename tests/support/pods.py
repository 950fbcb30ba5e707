"""Pods as plain dictionaries."""


def build_pod(name=None, *, metadata=None, spec=None, status=None, **fields):
    """Return a pod with only the given fields, for code that does not validate.

    `namespace`, `uid`, `labels` and `annotations` go into the metadata, other keywords into the spec. What `metadata`
    and `spec` contain wins.
    """
    named = {"name": name} | {key: fields.pop(key, None) for key in ("namespace", "uid", "labels", "annotations")}
    pod = {"metadata": {key: value for key, value in named.items() if value is not None} | (metadata or {})}
    if fields or spec is not None:
        pod["spec"] = fields | (spec or {})
    if status is not None:
        pod["status"] = status
    return pod


def pod_manifest(name="web", *, image="busybox:local", container=None, **fields):
    """Return a pod that the API accepts, with one container `main` and the fields of `build_pod`.

    `container` adds fields to that container; `containers` replaces it.
    """
    fields = {"containers": [{"name": "main", "image": image, **(container or {})}], **fields}
    return {"apiVersion": "v1", "kind": "Pod", **build_pod(name, **fields)}


def ready_condition(ready=True, **fields):
    """Return a `Ready` entry for `status.conditions`."""
    return {"type": "Ready", "status": "True" if ready else "False", **fields}


def resized_pod(desired, actual, *, allocated=None, pending="", name="web", **fields):
    """Return a pod whose container has the `desired` CPU request and limit in its spec and `actual` in its status.

    `pending` is the reason of the condition PodResizePending.
    """

    def resources(cpu):
        return {"resources": {"requests": {"cpu": cpu}, "limits": {"cpu": cpu}}}

    status = {
        "containerStatuses": [
            {"name": "main", "allocatedResources": {"cpu": allocated or actual}, **resources(actual)}
        ],
        "conditions": [{"type": "PodResizePending", "status": "True", "reason": pending}] if pending else [],
    }
    return pod_manifest(name, container=resources(desired), status=status, **fields)
