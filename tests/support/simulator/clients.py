"""Requests to one machine's API server. Each has a new connection, because servers and keys keep changing."""

import base64
import json
import tempfile
from functools import cache

import yaml

from tests.support.waiting import wait_until
from windlass.cli.local.api import fetch
from windlass.tls import unverified_context

NO_RESPONSE = 0
HEALING_SECONDS = 300


class NotYetError(AssertionError):
    """A state that the cluster may still leave by itself."""


def expect(condition, problem):
    if not condition:
        raise NotYetError(problem)


def retry(function, *arguments):
    """Call a function until it raises no NotYetError, and return its result. Any other failure is final."""
    problems = []

    def attempt():
        try:
            return [function(*arguments)]
        except NotYetError as error:
            problems.append(error)
            if len(problems) % 20 == 0:
                print(f"still waiting: {error}")
            return []

    return wait_until(attempt, HEALING_SECONDS, interval=1, details=lambda: problems[-1])[0]


class Credential:
    """The token or certificate of a kubeconfig. It trusts every server, so that only the server can reject a request."""

    def __init__(self, kubeconfig_text):
        user = yaml.safe_load(kubeconfig_text)["users"][0]["user"]
        self._headers = {}
        self._tls = unverified_context()
        if "token" in user:
            self._headers["Authorization"] = f"Bearer {user['token']}"
            return
        with tempfile.NamedTemporaryFile(buffering=0) as file:
            file.write(base64.b64decode(user["client-certificate-data"]))
            file.write(base64.b64decode(user["client-key-data"]))
            self._tls.load_cert_chain(file.name)

    def send(self, machine, method, path, body=None):
        """Return the status and the text of the response."""
        content_type = "application/merge-patch+json" if method == "PATCH" else "application/json"
        status, content = fetch(
            f"https://{machine.host.address}:6443",
            path,
            self._tls,
            method=method,
            headers=self._headers | {"Content-Type": content_type},
            body=body and json.dumps(body).encode(),
        )
        return status, content.decode(errors="replace")


_parse_once = cache(Credential)


def credential_on(machine, user="admin"):
    try:
        return _parse_once(machine.file(machine.data_dir / f"{user}.kubeconfig").read_text())
    except OSError as error:
        raise NotYetError(f"{machine.name} has no kubeconfig: {error}") from error


def request(machine, method, path, body=None):
    """Send a request as the machine's administrator, and return the response's text. Raises NotYetError."""
    status, text = credential_on(machine).send(machine, method, path, body)
    expect(200 <= status < 300, f"{method} {path} on {machine.name}: {status} {text}")
    return text


def get(machine, path):
    return json.loads(request(machine, "GET", path))


def by_name(machine, path):
    return {item["metadata"]["name"]: item for item in get(machine, path)["items"]}
