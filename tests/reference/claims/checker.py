"""Checks allocations against the API's documentation. It shares no code with the allocator."""

from tests.reference.claims.expressions import PREDICATES, attribute


def _matches(node, selector):
    fields = {"metadata.name": node["metadata"]["name"], **node["metadata"]["labels"]}
    (term,) = selector["nodeSelectorTerms"]
    return all(fields.get(item["key"]) in item["values"] for requirements in term.values() for item in requirements)


def _reaches(node, spec):
    if "nodeSelector" in spec:
        return _matches(node, spec["nodeSelector"])
    return spec.get("allNodes") or spec["nodeName"] == node["metadata"]["name"]


def _identity(result):
    return result["driver"], result["pool"], result["device"]


def _results(allocation):
    return allocation["devices"].get("results", [])


def _covers(holder, request):
    return "requests" not in holder or bool({request, request.split("/")[0]} & set(holder["requests"]))


class Checker:
    def __init__(self, objects):
        self.objects = {}
        for obj in objects:
            self.objects.setdefault(obj["kind"], {})[obj["metadata"]["name"]] = obj

    def devices_of(self, node):
        specs = [
            item["spec"] for item in self.objects.get("ResourceSlice", {}).values() if _reaches(node, item["spec"])
        ]
        return {
            (spec["driver"], spec["pool"]["name"], device["name"]): device
            for spec in specs
            for device in spec["devices"]
            if all(
                other["pool"]["generation"] <= spec["pool"]["generation"] for other in specs if _same_pool(spec, other)
            )
        }

    def check(self, node_name, allocations):
        """Assert that the allocations of the pod's claims, by name, are valid on its node."""
        node = self.objects["Node"][node_name]
        (pod,) = self.objects["Pod"].values()
        claims = self.objects["ResourceClaim"]
        assert set(allocations) == {entry["resourceClaimName"] for entry in pod["spec"]["resourceClaims"]}
        before = {name: claim["status"] for name, claim in claims.items() if "status" in claim}
        final = {name: status["allocation"] for name, status in before.items()} | allocations
        exclusive = [
            _identity(item) for found in final.values() for item in _results(found) if not item.get("adminAccess")
        ]
        assert len(exclusive) == len(set(exclusive)), "a device is allocated twice"
        for name, allocation in allocations.items():
            if "reservedFor" in before.get(name, {}):
                assert allocation == before[name]["allocation"], "the devices of another pod have changed"
            self.check_claim(claims[name]["spec"]["devices"], allocation, node)

    def check_claim(self, spec, allocation, node):
        results, devices = _results(allocation), self.devices_of(node)
        identities = [_identity(result) for result in results]
        assert len(identities) == len(set(identities)) <= 32
        chosen = dict(self.chosen_demand(request, results) for request in spec["requests"])
        assert {result["request"] for result in results} == set(chosen)
        for name, demand in chosen.items():
            own = [result for result in results if result["request"] == name]
            class_spec = self.objects["DeviceClass"][demand["deviceClassName"]]["spec"]
            texts = [
                item["cel"]["expression"] for holder in (class_spec, demand) for item in holder.get("selectors", ())
            ]
            matching = {
                key for key, device in devices.items() if all(PREDICATES[text](key[0], device) for text in texts)
            }
            assert set(map(_identity, own)) <= matching
            assert len(own) == demand.get("count", len(matching))
            assert {bool(result.get("adminAccess")) for result in own} == {bool(demand.get("adminAccess"))}
            configured = [item["opaque"] for item in allocation["devices"].get("config", ()) if _covers(item, name)]
            wanted = [
                item["opaque"]
                for item in (*class_spec.get("config", ()), *spec.get("config", ()))
                if _covers(item, name)
            ]
            assert all(item in configured for item in wanted)
        for constraint in spec.get("constraints", ()):
            covered = [_identity(result) for result in results if _covers(constraint, result["request"])]
            values = [attribute(key[0], devices[key], constraint["matchAttribute"]) for key in covered]
            assert all(value is not None and value == values[0] for value in values)
        for other in self.objects["Node"].values():
            is_selected = "nodeSelector" not in allocation or _matches(other, allocation["nodeSelector"])
            assert is_selected == (set(identities) <= set(self.devices_of(other))), "the node selector is wrong"

    def chosen_demand(self, request, results):
        if "exactly" in request:
            return request["name"], request["exactly"]
        alternatives = {f"{request['name']}/{item['name']}": item for item in request["firstAvailable"]}
        name, *others = sorted({result["request"] for result in results} & set(alternatives))
        assert not others, f"the devices are for several alternatives: {results}"
        return name, alternatives[name]


def _same_pool(spec, other):
    return (spec["driver"], spec["pool"]["name"]) == (other["driver"], other["pool"]["name"])
