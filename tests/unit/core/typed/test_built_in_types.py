"""The generated types match the schemas, and what the API server really returns."""

import json
import re
import subprocess
import sys

import pytest

from tests.meta import typed_objects
from windlass import typed
from windlass.apis import resources

pytestmark = pytest.mark.long

WORKLOAD = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers: [{name: main, image: web, ports: [{containerPort: 80}], readinessProbe: {httpGet: {port: 80}}}]
---
{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80}]}}
---
{apiVersion: v1, kind: Secret, metadata: {name: web}}
---
{apiVersion: v1, kind: ResourceQuota, metadata: {name: web}}
---
{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: web}}
---
{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: web}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: web}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: web}
spec: {scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}, maxReplicas: 1}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: web}
spec:
  schedule: "@daily"
  jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: main, image: web}]}}}}
"""
SCALARS = {"str": str, "int": int, "bool": bool, "float": int | float, "int | str": int | str, "Any": object}


@pytest.fixture(scope="module")
def generated():
    return typed_objects.files()


@pytest.mark.parametrize("name", ["built_in.pyi", "built_in.py"])
def test_the_generated_files_are_up_to_date(generated, name):
    is_current = (typed_objects.PACKAGE / name).read_text(encoding="utf-8") == generated[name]
    assert is_current, f"{name} is stale: run `python -m tests.meta.typed_objects` and commit the result"


def test_every_constant_is_the_released_one():
    constants = {name: value for name, value in vars(resources).items() if name.isupper()}
    assert {name: getattr(typed, name) for name in constants} == constants


def test_the_module_imports_nothing_else():
    program = "import sys, windlass; before = set(sys.modules); import windlass.typed; print(*sorted(sys.modules.keys() - before))"
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True)
    assert done.stdout.split() == [
        "windlass.apimachinery.lists",
        "windlass.apis",
        "windlass.apis.resources",
        "windlass.typed",
        "windlass.typed.built_in",
    ]


def mismatches(definitions, annotation, value, path):
    """Yield the path of each part of a value that its annotation does not describe."""
    if container := re.fullmatch(r"(?:Sequence\[|Mapping\[str, )(.*)\]", annotation):
        for item in value.values() if annotation.startswith("Mapping") else value:
            yield from mismatches(definitions, container[1], item, f"{path}[]")
    elif annotation.startswith("Literal"):
        if value not in json.loads(annotation.removeprefix("Literal")):
            yield f"{path} is {value!r}"
    elif annotation in SCALARS:
        if not isinstance(value, SCALARS[annotation]):
            yield f"{path} is {value!r}"
    else:
        keys = definitions[annotation.strip('"')].keys
        yield from (f"{path}.{name} is unknown" for name in value.keys() - keys.keys())
        for name, key in keys.items():
            if name in value:
                yield from mismatches(definitions, key.annotation, value[name], f"{path}.{name}")
            elif key.is_required:
                yield f"{path}.{name} is missing"


def test_served_objects_have_their_types(windlass_cluster):
    definitions, constants = typed_objects.collect()
    created = windlass_cluster.apply(WORKLOAD)
    windlass_cluster.wait_for(typed.DEPLOYMENTS, "web", lambda it: it["status"]["readyReplicas"] == 1)
    objects = [(obj["kind"], obj) for obj in created]
    for name, kind in constants.items():
        objects += [(kind, obj) for obj in windlass_cluster.list(getattr(typed, name), "")]
    assert len({kind for kind, _ in objects}) >= 20
    assert {found for kind, obj in objects for found in mismatches(definitions, kind, obj, kind)} == set()
