"""Run the generated cases and the life cycle of claims, and compare the results with the recording or record them."""

import argparse
import asyncio
import sys

from tests.reference.claims import cases, life_cycle, recording, running

LIFE_CYCLE = "life-cycle"


async def _verdicts(control_plane, names, *, is_verbose):
    found = {}
    async with control_plane(with_controllers=False) as client:
        for name in names:
            objects = cases.generate(name)
            is_scheduled, message = await running.run_case(client, objects)
            found[name] = [cases.digest(objects), is_scheduled]
            if is_verbose:
                print(name, is_scheduled, message, flush=True)
    return found


async def _life_cycle(control_plane):
    async with control_plane(with_controllers=True) as client:
        return await life_cycle.record(client)


def _is_as_recorded(found, recorded):
    """A valid allocation may take the place of an invalid one of kube-scheduler."""
    is_corrected = isinstance(recorded, list) and recorded[1] == running.INVALID and found == [recorded[0], True]
    return found == recorded or is_corrected


def _differences(path, found, *, records):
    recorded = recording.read(path) if path.exists() else {}
    if records:
        recorded |= found
        recording.write(path, recorded)
    differing = [name for name in found if not _is_as_recorded(found[name], recorded.get(name))]
    for name in differing:
        print(f"{name}:\n  recorded {recorded.get(name)}\n  found    {found[name]}")
    print(f"{path.name}: {len(found) - len(differing)} of {len(found)} are as recorded")
    return len(differing)


def main():
    parser = argparse.ArgumentParser("python -m tests.reference.claims", description=__doc__)
    parser.add_argument("prefixes", nargs="*", default=[""], help=f"of the names of cases, or {LIFE_CYCLE}")
    parser.add_argument("--kubernetes", action="store_true", help="run the real control plane instead of Windlass")
    parser.add_argument("--record", action="store_true", help="run the real control plane, and update the recording")
    parser.add_argument("--verbose", action="store_true", help="print the scheduler's message for each case")
    options = parser.parse_args()
    control_plane = running.kubernetes if options.kubernetes or options.record else running.windlass
    prefixes = tuple(options.prefixes)
    differences = 0
    if names := [name for name in cases.NAMES if name.startswith(prefixes)]:
        found = asyncio.run(_verdicts(control_plane, names, is_verbose=options.verbose))
        differences += _differences(recording.VERDICTS, found, records=options.record)
    if LIFE_CYCLE.startswith(prefixes):
        found = asyncio.run(_life_cycle(control_plane))
        differences += _differences(recording.LIFE_CYCLE, found, records=options.record)
    return bool(differences)


sys.exit(main())
