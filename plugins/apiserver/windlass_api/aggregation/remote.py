"""Discovery data of aggregated API servers. Pure.

Every field is validated and copied, so that one faulty server cannot break the combined document.
"""

import orjson

from windlass.apimachinery.types import Obj, ObjView


def read_resources(body: bytes, group: str, version: str) -> list[Obj]:
    """Convert an APIResourceList to the aggregated form. Raises ValueError if it is malformed."""
    found: dict[str, Obj] = {}
    try:
        for listed in sorted(orjson.loads(body)["resources"] or (), key=lambda entry: "/" in entry["name"]):
            name, _, subresource = listed["name"].partition("/")
            kind = {
                "group": str(listed.get("group") or group),
                "version": str(listed.get("version") or version),
                "kind": str(listed["kind"]),
            }
            shown = {"responseKind": kind, "verbs": _texts(listed, "verbs")}
            if not subresource:
                found[name] = {"resource": name, **_collection(listed), **shown}
            elif name in found:
                found[name].setdefault("subresources", []).append({"subresource": subresource, **shown})
    except (KeyError, TypeError, AttributeError) as error:
        raise ValueError(f"{type(error).__name__}: {error}") from error
    return list(found.values())


def _collection(listed: ObjView) -> Obj:
    more = {key: _texts(listed, key) for key in ("shortNames", "categories") if listed.get(key)}
    scope = "Namespaced" if listed.get("namespaced") else "Cluster"
    return {"scope": scope, "singularResource": str(listed.get("singularName") or ""), **more}


def _texts(listed: ObjView, key: str) -> list[str]:
    return [str(value) for value in listed.get(key) or ()]
