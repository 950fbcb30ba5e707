"""Ask a kube-apiserver for its verdicts."""

import asyncio
import json
import re

from tests.reference.cel.cases import FILES, SAMPLE, read_cases
from tests.reference.cel.documents import GROUP, RULES, SHOW, batches, carrier, definition, verdicts_of
from windlass.client.messages import HttpRequest

DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
POLL_SECONDS, POLLS = 0.05, 1200


async def record(server, known):
    """Return the verdicts of all cases. Those in `known` are not requested again."""
    recorded = {}
    for name in FILES:
        for place, expressions in read_cases(name).items():
            verdicts = dict(known.get(name, {}).get(place, {}))
            for batch in batches(place, [one for one in expressions if one not in verdicts]):
                found = _values(server, batch) if place == "value" else _validate(server, *carrier(place, batch), batch)
                verdicts.update(await found)
            recorded.setdefault(name, {})[place] = {one: verdicts[one] for one in expressions}
    return recorded


async def _send(server, method, path, body=None):
    """Return the status of a response, and the path and message of each validation error."""
    encoded = b"" if body is None else json.dumps(body).encode()
    response = await server.request(
        HttpRequest(method, path, headers={"content-type": "application/json"}, body=encoded)
    )
    assert response.status in (200, 201, 404, 422), response.body[:2000]
    causes = json.loads(response.body)["details"]["causes"] if response.status == 422 else ()
    return response.status, [(cause.get("field", ""), cause["message"]) for cause in causes]


async def _validate(server, document, key, expressions):
    plural = document["kind"].lower().replace("policy", "policie").replace("class", "classe") + "s"
    status, errors = await _send(server, "POST", f"/apis/{document['apiVersion']}/{plural}?dryRun=All", document)
    assert status != 404, plural
    return dict(zip(expressions, verdicts_of(errors, key, len(expressions)), strict=True))


def _showing(expressions):
    """Return a CRD with a rule for each expression that fails and shows its value, or reports its error."""
    rules = [
        {"rule": f"[{one}\n].size() == 0", "message": f"#{index}#", "messageExpression": SHOW.format(one + "\n").replace("%s", f"#{index}#%s", 1)}
        for index, one in enumerate(expressions)
    ]  # fmt: skip
    return definition("values", {**SAMPLE["schema"], RULES: rules})


async def _values(server, expressions):
    verdicts = await _validate(server, _showing(expressions), RULES, expressions)
    valid = [one for one in expressions if verdicts[one] == "accepted"]
    if not valid:
        return verdicts
    document = _showing(valid)
    path = f"{DEFINITIONS}/{document['metadata']['name']}"
    status, errors = await _send(server, "POST", DEFINITIONS, document)
    assert status == 201, errors
    try:
        sample = {
            "apiVersion": f"{GROUP}/v1",
            "kind": "Samplevalues",
            "metadata": {"name": "one"},
            "spec": SAMPLE["value"],
        }
        errors = await _until(422, server, "POST", f"/apis/{GROUP}/v1/values?dryRun=All", sample)
    finally:
        await _send(server, "DELETE", path)
        await _until(404, server, "GET", path)
        await _until(404, server, "GET", f"/apis/{GROUP}/v1/values")
    for _, message in errors:
        found = re.fullmatch(r'Invalid value: (?:"object": )?(.*?)#(\d+)#(.*)', message, re.DOTALL)
        assert found, message
        problem, index, shown = found.groups()
        verdicts[valid[int(index)]] = (
            f"error # {problem.rpartition(' evaluating rule')[0] or problem}" if problem else shown or "unprintable"
        )
    return verdicts


async def _until(wanted, *request):
    for _ in range(POLLS):
        status, errors = await _send(*request)
        if status == wanted:
            return errors
        await asyncio.sleep(POLL_SECONDS)
    raise SystemExit(f"{request[1]} {request[2]} returns {status}, not {wanted}")
