"""The API server's optional features all at once: full auditing, OIDC and a plugin's middleware.

They are turned on through environment variables, so they reach every process and add to a test's own configuration.
"""

import json
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

from tests.support.oidc import Provider, providing
from windlass.config import INHERITED_VARIABLE, PLUGINS_VARIABLE

POLICY = "{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: RequestResponse}]}"
MIDDLEWARE = """
from contextlib import suppress

import falcon

import windlass


class Observer:
    async def process_request(self, req, resp):
        resp.set_header("x-observed", "request")
        # As a policy would, it reads the objects that are written. A proxied upload has no size limit.
        if req.context.attributes.resource and req.context.attributes.subresource != "proxy":
            with suppress(falcon.MediaMalformedError):
                await req.get_media(default_when_empty=None)

    async def process_response(self, req, resp, _resource, _succeeded):
        if req.is_websocket:
            await req.stream.read()
        resp.schedule(self.completed)

    async def completed(self):
        pass


@windlass.hookimpl
def register_middleware():
    return [windlass.DriverRegistration("observer", lambda _config: Observer())]
"""


class Features(NamedTuple):
    environment: dict[str, str]
    provider: Provider
    audit_log: Path

    def events(self):
        complete, _, _ = self.audit_log.read_text().rpartition("\n")
        return [json.loads(line) for line in complete.splitlines()]


@contextmanager
def all_features(directory):
    (directory / "plugins").mkdir()
    (directory / "plugins/observer.py").write_text(MIDDLEWARE)
    (directory / "policy.yaml").write_text(POLICY)
    with providing(directory / "provider") as provider:
        audit = {"path": str(directory / "audit.log"), "policy": str(directory / "policy.yaml")}
        sections = {"windlass-audit": audit, "windlass-auth": {"oidc": provider.options}}
        (directory / "sections.json").write_text(json.dumps(sections))
        environment = {
            INHERITED_VARIABLE: str(directory / "sections.json"),
            PLUGINS_VARIABLE: str(directory / "plugins"),
            "no_proxy": "127.0.0.1",
        }
        yield Features(environment, provider, directory / "audit.log")
