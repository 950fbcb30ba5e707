"""Reduces an answer to what both servers must agree on, and names the difference between two."""

import re

import orjson

from tests.reference import openshift
from tests.reference.seeds import ABSENT, dotted
from tests.reference.session import NOT_STORED

WRONGLY_REJECTED, WRONGLY_ACCEPTED = "wrongly rejected", "wrongly accepted"
OTHER_STATUS, STORED_DIFFERENTLY = "other status code or reason", "stored differently"
CAUSES = (WRONGLY_REJECTED, WRONGLY_ACCEPTED, OTHER_STATUS, STORED_DIFFERENTLY)

GENERATED = (
    (re.compile(r'"(?!202[01]-)2\d{3}-\d\d-\d\dT[\d:.]+Z"'), '"<now>"'),
    (re.compile(r"(?!1{8})[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}"), "<uid>"),
    (re.compile(r"\b(kube-api-access-|sample-)[a-z0-9]{5}\b"), r"\1<random>"),
    (re.compile(r'"10\.(?!96\.0\.77")(9[6-9]|10\d|11[01])\.\d+\.\d+"'), '"<cluster IP>"'),
    (re.compile(r'("nodePort"|"healthCheckNodePort"):(?!3000[78])3[012]\d{3}'), r'\1:"<port>"'),
)
"""Seeds use the years 2020 and 2021, a UID of ones, the address 10.96.0.77 and the node ports 30007 and 30008."""


def _flatten(value, path, into):
    if isinstance(value, dict | list) and value:
        for key, child in value.items() if isinstance(value, dict) else enumerate(value):
            _flatten(child, (*path, key), into)
    else:
        into[dotted(path)] = value
    return into


def verdict(case, answer):
    """Return (status code, reason, {path: value}). Only an accepted request has values."""
    code, body = answer
    if not 200 <= code < 300:
        return code, body.get("reason", ""), {}
    text = orjson.dumps(body).decode()
    for pattern, replacement in GENERATED:
        text = pattern.sub(replacement, text)
    if "30008" in text and b"30008" not in orjson.dumps([case.seed, case.edits]):  # a dry run allocates ports in order
        text = text.replace(":30008", ':"<port>"')
    obj = orjson.loads(text)
    metadata = obj.get("metadata") or {}
    metadata.pop("resourceVersion", None)
    managers = metadata.pop("managedFields", None) or ()
    if case.method == "LIST":
        obj["items"] = [item["metadata"]["name"] for item in obj["items"]]
        obj.pop("metadata", None)
    openshift.remove_service_ca(obj)
    if obj.get("kind") == "TokenRequest":
        obj["status"] = sorted(obj["status"])
    if case.category == "apply":
        metadata["managedFields"] = {one["manager"]: one["fieldsV1"] for one in managers if one["manager"] == "applier"}
    for resource in obj["resources"].values() if case.category == "discovery" else ():
        resource.pop("storageVersionHash", None)
        resource["verbs"] = " ".join(sorted(resource["verbs"]))
    if case.kind == "FlowSchema" and isinstance(status := obj.get("status"), dict):  # a controller adds this condition
        conditions = [one for one in status.pop("conditions", None) or () if one.get("type") != "Dangling"]
        status |= {"conditions": conditions} if conditions else {}
    if case.kind == "CertificateSigningRequest":
        obj.get("spec", {}).pop("uid", None)  # of the user, who authenticates in different ways
    if case.kind.endswith("Review"):
        obj["status"] = {key: obj.get("status", {}).get(key, False) for key in ("allowed", "authenticated")}
    if case.kind in ("CustomResourceDefinition", "APIService"):
        for condition in obj.get("status", {}).get("conditions") or () if isinstance(obj.get("status"), dict) else ():
            condition.pop("message", None)
    return code, "", _flatten(obj, (), {})


def differing(expected, actual):
    """Return {path: (expected, actual)} for the values that differ."""
    pairs = {path: (expected.get(path, ABSENT), actual.get(path, ABSENT)) for path in sorted({*expected, *actual})}
    return {path: pair for path, pair in pairs.items() if pair[0] != pair[1]}


def cause(expected, actual):
    """Return one of CAUSES, or None for equal verdicts."""
    accepted = [200 <= one[0] < 300 for one in (expected, actual)]
    if accepted[0] != accepted[1]:
        return WRONGLY_REJECTED if accepted[0] else WRONGLY_ACCEPTED
    if expected[0] == 500 and 400 <= actual[0] < 500:
        return None  # both reject, and a client's mistake is no internal error
    if expected[:2] != actual[:2] and actual[0] != NOT_STORED:
        return OTHER_STATUS
    return STORED_DIFFERENTLY if expected[2] != actual[2] else None
