"""ClusterRoles that are made of others follow them."""

from windlass.apis.resources import CLUSTERROLES
from windlass_controllers.clusterroleaggregation.controller import ClusterRoleAggregationController


def role(name, *rules, labels=(), **more):
    return {"metadata": {"name": name, "labels": dict.fromkeys(labels, "true")}, "rules": list(rules), **more}


def rule(resource):
    return {"apiGroups": [""], "resources": [resource], "verbs": ["get"]}


async def test_aggregation_is_transitive(cluster):
    whole = {"aggregationRule": {"clusterRoleSelectors": [{"matchLabels": {"a": "true"}}]}}
    larger = {"aggregationRule": {"clusterRoleSelectors": [{"matchExpressions": [{"key": "b", "operator": "Exists"}]}]}}
    create = lambda made: cluster.client.create(CLUSTERROLES, made)
    await create(role("whole", rule("stale"), labels=["b"], **whole))
    await create(role("larger", labels=["b"], **larger))
    await create(role("one", rule("pods"), labels=["a"]))
    await create(role("other", rule("secrets")))
    cluster.run_controllers(ClusterRoleAggregationController)

    async def becomes(name, *resources):
        async def same():
            found = await cluster.client.get(CLUSTERROLES, name)
            return [one["resources"][0] for one in found.get("rules") or ()] == list(resources)

        await cluster.eventually(same)

    await becomes("whole", "pods")
    await becomes("larger", "pods")
    await create(role("again", rule("pods"), rule("nodes"), labels=["a"]))
    await becomes("larger", "pods", "nodes")
    await cluster.client.delete(CLUSTERROLES, "again")
    await becomes("larger", "pods")
