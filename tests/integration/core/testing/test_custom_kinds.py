"""Kinds declared at run time, among controllers and operators."""

import asyncio
import gc

import kopf
import pytest

WEBSITES = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: websites.example.org}
spec:
  group: example.org
  scope: Namespaced
  names: {kind: Website, plural: websites}
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}}
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec: {type: object, properties: {replicas: {type: integer, default: 1}}}
          status: {type: object, x-kubernetes-preserve-unknown-fields: true}
"""
WEBSITE = {"apiVersion": "example.org/v1", "kind": "Website", "metadata": {"name": "blog"}, "spec": {}}


def config_map(owner):
    reference = {key: owner[key] for key in ("apiVersion", "kind")} | {
        key: owner["metadata"][key] for key in ("name", "uid")
    }
    return {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"name": "blog", "ownerReferences": [reference]},
        "data": {},
    }


@pytest.mark.windlass(nodes=0)
def test_what_a_custom_object_owns_goes_with_it(windlass_cluster):
    _, website = windlass_cluster.apply(WEBSITES, WEBSITE)
    windlass_cluster.apply(config_map(website))
    windlass_cluster.delete("websites", "blog")
    windlass_cluster.wait_for("configmaps", "blog", lambda it: not it)


@pytest.mark.windlass(nodes=0)
def test_a_namespace_takes_its_custom_objects_along(windlass_cluster):
    windlass_cluster.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "sites"}}, WEBSITES,
                           {**WEBSITE, "metadata": {"name": "blog", "namespace": "sites"}})  # fmt: skip
    windlass_cluster.delete("namespaces", "sites")
    windlass_cluster.wait_for("namespaces", "sites", lambda it: not it)
    assert windlass_cluster.list("websites", "") == []


@pytest.fixture
def collected():
    yield
    gc.collect()


# kopf leaves connections to the garbage collector.
@pytest.mark.filterwarnings("ignore:Exception ignored:pytest.PytestUnraisableExceptionWarning")
@pytest.mark.windlass(nodes=0)
def test_a_kopf_operator_of_its_own_kind(collected, windlass_cluster):
    windlass_cluster.apply(WEBSITES)
    registry = kopf.OperatorRegistry()

    @kopf.on.create("websites", registry=registry)
    def publish(spec, patch, **_):
        patch.status["url"] = f"https://blog.example.org/{spec['replicas']}"

    settings = kopf.OperatorSettings()
    settings.posting.enabled = False

    async def operate():
        stop, ready = asyncio.Event(), asyncio.Event()
        operator = asyncio.create_task(kopf.operator(
            registry=registry, namespaces=["default"], standalone=True, stop_flag=stop, ready_flag=ready, settings=settings,
        ))  # fmt: skip
        async with asyncio.timeout(60):
            await ready.wait()
            await asyncio.to_thread(windlass_cluster.apply, WEBSITE)
            website = await asyncio.to_thread(
                windlass_cluster.wait_for, "websites", "blog", lambda it: (it.get("status") or {}).get("url")
            )
        stop.set()
        await operator
        return website

    assert asyncio.run(operate())["status"]["url"] == "https://blog.example.org/1"
