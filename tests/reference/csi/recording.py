"""Turns a driver's log into a transcript that does not depend on the run, and stores the real kubelet's."""

import base64
import difflib
import json
from pathlib import Path

from tests.reference.csi.scenario import DRIVERS, MEASURED, RESTART, Scenario
from tests.support.csi_driver import read_log
from windlass.client import Client, load_kubeconfig
from windlass.clock import parse_rfc3339

PATH = Path(__file__).with_name("recorded.json")
QUERY, STATS, PUBLISH = "NodeGetCapabilities", "NodeGetVolumeStats", "NodePublishVolume"
REGISTRAR = ("GetInfo", "NotifyRegistrationStatus")
QUERIES = "capability queries before"
TOKENS = "csi.storage.k8s.io/serviceAccount.tokens"


async def run_scenario(node, settle_seconds=0):
    """Run the scenario on a node, and return its transcript."""
    transport = load_kubeconfig(node.kubeconfig)
    try:
        scenario = Scenario(Client(transport), node, settle_seconds)
        await scenario.run()
    finally:
        await transport.close()
    return _transcript(read_log(node.data), scenario.seen, scenario.aliases)


def _transcript(log, seen, aliases):
    """Return each driver's calls in order, and what the scenario has seen. Calls that a timer repeats are listed once."""
    # A driver and its registrar are two servers. The kubelet starts to use one while it still notifies the other.
    logs = {
        "": [one for one in log if one.get("method") not in REGISTRAR],
        " (registrar)": [one for one in log if one.get("method") in (None, *REGISTRAR)],
    }
    calls = {driver + server: _calls(part, driver) for driver in DRIVERS for server, part in logs.items()}
    text = json.dumps({"calls": calls, "stats": _stats(log), **seen})
    for original, alias in aliases.items():
        text = text.replace(original, alias)
    return json.loads(text)


def _calls(log, driver):
    calls, step, queries, published = [], "", 0, []
    for entry in log:
        if "step" in entry:
            step = entry["step"]
            published = [] if step == RESTART else published
        elif entry["driver"] != driver:
            continue
        elif entry["method"] in (QUERY, STATS):
            queries += 1 if entry["method"] == QUERY else -1  # each measurement has a query of its own
        else:
            if not (driver == "inline.test" and entry in published):
                arguments = _with_described_tokens(entry["arguments"])
                calls.append({"step": step, QUERIES: queries, "method": entry["method"], "arguments": arguments})
            published += [entry] if entry["method"] == PUBLISH else []
            queries = 0
    return calls


def _stats(log):
    return {one["driver"]: one["arguments"] for one in log if one.get("method") == STATS and one["driver"] in MEASURED}


def _with_described_tokens(arguments):
    context = arguments.get("volume_context", {})
    if TOKENS not in context:
        return arguments
    described = {audience: _describe_token(**status) for audience, status in json.loads(context[TOKENS]).items()}
    return {**arguments, "volume_context": {**context, TOKENS: described}}


def _describe_token(token, expirationTimestamp):  # noqa: N803 - the key in the JSON
    claims = json.loads(base64.urlsafe_b64decode(token.split(".")[1] + "=="))
    return {
        "for vault": claims["aud"] == ["vault"],
        "pod": claims["kubernetes.io"]["pod"],
        "seconds": claims["exp"] - claims["iat"],
        "has its expiry": parse_rfc3339(expirationTimestamp).timestamp() == claims["exp"],
    }


def without_queries(found):
    """Leave out the numbers of queries for capabilities. A measurement that overlaps another call can shift them."""
    calls = {
        driver: [{key: value for key, value in call.items() if key != QUERIES} for call in calls]
        for driver, calls in found["calls"].items()
    }
    return {**found, "calls": calls}


def as_text(found):
    return json.dumps(found, indent=1, sort_keys=True, ensure_ascii=False) + "\n"


def recorded():
    return json.loads(PATH.read_text())


def differences(expected, found):
    """Return a unified diff of two transcripts, or '' if they are equal."""
    lines = (as_text(one).splitlines() for one in (expected, found))
    return "\n".join(difflib.unified_diff(*lines, "recorded", "found", n=8, lineterm=""))
