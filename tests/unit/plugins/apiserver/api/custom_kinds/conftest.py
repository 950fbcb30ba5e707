"""Definitions in the shapes that operators ship, in our own words."""

import copy

import pytest

CONDITIONS = {
    "type": "array",
    "x-kubernetes-list-type": "map",
    "x-kubernetes-list-map-keys": ["type"],
    "items": {
        "type": "object",
        "required": ["type", "status"],
        "properties": {
            "type": {"type": "string"},
            "status": {"type": "string", "enum": ["True", "False", "Unknown"]},
            "lastTransitionTime": {"type": "string", "format": "date-time"},
            "message": {"type": "string"},
        },
    },
}
CERTIFICATE = {
    "type": "object",
    "description": "A certificate that is kept fresh.",
    "required": ["spec"],
    "properties": {
        "apiVersion": {"type": "string"},
        "kind": {"type": "string"},
        "metadata": {"type": "object"},
        "spec": {
            "type": "object",
            "required": ["secretName", "issuerRef"],
            "properties": {
                "secretName": {"type": "string", "minLength": 1, "description": "Secret that gets the certificate."},
                "duration": {"type": "string", "default": "2160h"},
                "replicas": {"type": "integer", "format": "int32", "minimum": 0, "maximum": 9, "default": 1},
                "dnsNames": {
                    "type": "array",
                    "x-kubernetes-list-type": "set",
                    "items": {"type": "string", "pattern": "^[a-z0-9.*-]+$"},
                },
                "issuerRef": {
                    "type": "object",
                    "required": ["name"],
                    "properties": {"name": {"type": "string"}, "kind": {"type": "string", "default": "Issuer"}},
                },
                "privateKey": {
                    "type": "object",
                    "default": {},
                    "properties": {
                        "algorithm": {"type": "string", "enum": ["RSA", "ECDSA"], "default": "RSA"},
                        "size": {"type": "integer", "nullable": True},
                    },
                },
                "port": {"x-kubernetes-int-or-string": True, "anyOf": [{"type": "integer"}, {"type": "string"}]},
                "labels": {"type": "object", "additionalProperties": {"type": "string"}},
                "template": {
                    "type": "object",
                    "x-kubernetes-embedded-resource": True,
                    "x-kubernetes-preserve-unknown-fields": True,
                },
                "free": {
                    "type": "object",
                    "x-kubernetes-preserve-unknown-fields": True,
                    "properties": {"known": {"type": "integer"}},
                },
            },
        },
        "status": {
            "type": "object",
            "properties": {"replicas": {"type": "integer"}, "selector": {"type": "string"}, "conditions": CONDITIONS},
        },
    },
}


def definition(kind="Certificate", group="certs.example.org", *, schema=CERTIFICATE, **more):
    plural = kind.lower() + "s"
    version = {
        "name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": copy.deepcopy(schema)},
        "subresources": {
            "status": {},
            "scale": {"specReplicasPath": ".spec.replicas", "statusReplicasPath": ".status.replicas",
                      "labelSelectorPath": ".status.selector"},
        },
        "additionalPrinterColumns": [
            {"name": "Ready", "type": "string", "jsonPath": '.status.conditions[?(@.type=="Ready")].status'},
            {"name": "Secret", "type": "string", "jsonPath": ".spec.secretName"},
            {"name": "Age", "type": "date", "jsonPath": ".metadata.creationTimestamp"},
        ],
        "selectableFields": [{"jsonPath": ".spec.secretName"}] if schema is CERTIFICATE else [],
    }  # fmt: skip
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{plural}.{group}", "labels": {"part-of": "tests"}},
        "spec": {
            "group": group,
            "scope": "Namespaced",
            "names": {"kind": kind, "plural": plural, "shortNames": [kind[:4].lower()], "categories": ["all"]},
            "versions": [version],
            **more,
        },
    }


def certificate(name="web", **spec):
    return {
        "apiVersion": "certs.example.org/v1",
        "kind": "Certificate",
        "metadata": {"name": name},
        "spec": {"secretName": "web-tls", "issuerRef": {"name": "ca"}, **spec},
    }


DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"


class Custom:
    """Makes definitions and waits until they are served."""

    collection = "/apis/certs.example.org/v1/namespaces/default/certificates"
    definitions = DEFINITIONS
    definition = staticmethod(definition)
    certificate = staticmethod(certificate)

    def __init__(self, api):
        self.api = api

    async def declare(self, *definitions):
        for one in definitions:
            async with self.api.watch(
                f"{DEFINITIONS}?watch=1&fieldSelector=metadata.name={one['metadata']['name']}"
            ) as events:
                await self.api.ok("POST", DEFINITIONS, one)
                while not is_established((await events.next())["object"]):
                    continue


def is_established(one):
    conditions = one.get("status", {}).get("conditions") or ()
    return any(found["type"] == "Established" and found["status"] == "True" for found in conditions)


@pytest.fixture
def custom(api):
    return Custom(api)


@pytest.fixture
async def certificates(custom):
    await custom.declare(definition())
    return custom
