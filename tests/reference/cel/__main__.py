"""Run the expressions on a kube-apiserver, and check that it repeats the recorded verdicts."""

import argparse
import asyncio
import sys

from tests.reference import servers
from tests.reference.cel.cases import read_recording, write_recording
from tests.reference.cel.known import is_known
from tests.reference.cel.recording import record
from tests.reference.cel.verdicts import differences, without_remark


def _arguments():
    parser = argparse.ArgumentParser(prog="python -m tests.reference.cel", description=__doc__)
    parser.add_argument("--record", action="store_true", help="update the recording, which CI checks")
    parser.add_argument("--new", action="store_true", help="run only the expressions that are not recorded")
    parser.add_argument("--kubeconfig", help="use this server instead of starting one")
    return parser.parse_args()


def _flattened(verdicts):
    return {
        (place, expression): without_remark(verdict)
        for places in verdicts.values()
        for place, found in places.items()
        for expression, verdict in found.items()
    }


async def _main(arguments):
    recorded = read_recording()
    async with servers.reference(arguments.kubeconfig) as server:
        current = await record(server, recorded if arguments.new else {})
    if arguments.record:
        write_recording(current)
        recorded = current
    verdicts = _flattened(current)
    changed = sorted(verdicts.items() - _flattened(recorded).items())
    different = [one for places in current.values() for one in differences(places)]
    unknown = [one for one in different if not is_known(one.expression)]
    for (place, expression), verdict in changed:
        print(f"not recorded: {place}: {expression!r}: {verdict}")
    for one in unknown:
        print(f"{one.place}: {one.expression!r}\n  Kubernetes: {one.wanted}\n  Windlass:   {one.found}")
    print(f"CEL: {len(verdicts)} expressions, {len(different)} differences, {len(unknown)} of them unknown")
    return bool(changed or unknown)


sys.exit(asyncio.run(_main(_arguments())))
