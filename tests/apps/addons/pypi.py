"""Install an add-on from PyPI. python.mk installs its program, and the folder of the same name has its manifests."""

import json
from contextlib import contextmanager
from pathlib import Path
from urllib.parse import urljoin

from tests.apps.addons.rig import APPS, SYSTEM_PATH
from tests.support.waiting import wait_until

TIMEOUT_SECONDS = 400
"""These programs take several seconds of CPU time to start, and a run starts up to three, one after the other."""


@contextmanager
def installed(rig, name, *instructions, files=None):
    """Run the add-on in the namespace `name`, then remove it, and fail if anything stays.

    Its image is `example.com/NAME:1`. `instructions` and `files` add to it, as for `Rig.import_image`.
    """
    folder = Path(__file__).with_name(name)
    paths = f"ENV PYTHONPATH=/opt/{name} PATH=/opt/{name}/bin:{SYSTEM_PATH}"
    files = {f"/opt/{name}": APPS / "pypi" / name, **(files or {})}
    rig.import_image(f"example.com/{name}:1", files, paths, *instructions)
    with rig.leaving_nothing():
        try:
            rig.kubectl("apply", "--kustomize", folder)
            rig.kubectl("rollout", "status", "deployments", "-n", name, f"--timeout={TIMEOUT_SECONDS}s")
            yield
        except Exception as error:
            error.add_note(rig.state() + logs(rig, name))
            raise
        finally:
            rig.kubectl("delete", "--kustomize", folder)


def logs(rig, namespace):
    names = [pod["metadata"]["name"] for pod in rig.cluster.get("pods", "-n", namespace)["items"]]
    return "".join(f"\n--- {name}\n{rig.cluster.logs(namespace, name, tailLines='40')}" for name in names)


def request(rig, method, url, body=None, *options):
    """Send JSON from the first node, once, and return the response's JSON, if it has any."""
    if body is not None:
        options = (*options, "--json", json.dumps(body))
    # A node's rules for a Service follow its pod's readiness by a moment.
    waiting = ("--retry", 10, "--retry-connrefused", "--retry-delay", 1)
    rig.nodes[0].run("curl", "--silent", "--head", *waiting, urljoin(url, "/"))
    curl = ("curl", "--silent", "--show-error", "--fail-with-body", "--max-time", TIMEOUT_SECONDS)
    text = rig.nodes[0].run(*curl, "--request", method, *options, url)
    return json.loads(text) if text else None


def poll(condition):
    return wait_until(condition, TIMEOUT_SECONDS, interval=2)
