"""Send the same requests to a kube-apiserver and to Windlass, and print the differences (K: Kubernetes, W: Windlass).

The comparison with kube-apiserver runs both servers without controllers. The requests cover every kind that both store,
the reviews, and two custom resources. They mutate each field of the OpenAPI document in a valid object, on create,
update and status update, and add cross-field cases, patches, server-side apply, deletion, lists and discovery. Pod
templates are mutated in full for Pod and Deployment and sampled for the other kinds, unless you pass `ARGS=--full`.
Most writes are dry runs.

A null member differs from an absent one. These do not count as differences: messages and their causes, generated values
such as UIDs and cluster IPs, managed fields other than an applier's, the FlowSchema condition `Dangling`, and a 4xx
status where Kubernetes responds to a bad request with 500.

In the comparisons with kube-controller-manager and a kubelet, these do not count: generated names, template hashes,
times, addresses, the wording of messages, the number and order of events, and what varies between two runs of the real
node. The recorded node has kubelet and kube-proxy 1.34.3, containerd 1.6 and CoreDNS on cgroup v1, with unprivileged
ports and ping enabled. Scenarios that need containerd 2 are recorded with 2.1, and a runtime without the feature skips
them.
"""

import argparse
import asyncio
import logging
import os
import re
import sys
from contextlib import AsyncExitStack
from pathlib import Path

import structlog

from tests.reference import known, recording, report, servers, verdicts
from tests.reference.cache import CachedReference
from tests.reference.cases import Fields, cases_of
from tests.reference.seeds import kinds
from tests.reference.session import NOT_STORED, Session, entries, group_path, resource_of
from tests.reference.verbs import verb_cases
from windlass.gc_tuning import seldom_collecting


def parse_arguments():
    parser = argparse.ArgumentParser(prog="python -m tests.reference", description=__doc__)
    add = parser.add_argument
    add("--kind", default=".*", help="regular expression for the whole kind or API version, such as 'Pod|apps/v1'")
    add("--path", default="", help="regular expression for a part of the field path")
    add("--category", default=".*", help="regular expression for the whole category, such as 'null|update-.*|delete'")
    add("--cause", default="", help="print only this cause: rejected, accepted, status or stored")
    add("--ignore", help="regular expression for stored fields to leave out of the comparison")
    add("--show", metavar="ID", help="print one case in full; faster with --kind")
    add("--examples", type=int, default=1, help="cases to print for each group of differences")
    add("--sample", type=int, default=1, metavar="N", help="run one case in N")
    add("--full", action="store_true", help="also run the cases that are only sampled by default")
    add("--known", action="store_true", help="print the documented differences too")
    add("--record", action="store_true", help="update the verdicts that CI checks")
    add("--kubeconfig", help="use this reference instead of starting one")
    cache = os.environ.get("WINDLASS_REFERENCE_CACHE", "build/reference/answers.sqlite")
    add(
        "--cache",
        type=Path,
        default=cache,
        help="the reference's answers (default: $WINDLASS_REFERENCE_CACHE, or %(default)s)",
    )
    options = parser.parse_args()
    filters = ("kind", "path", "category", "ignore", "show", "sample")
    if options.record and any(getattr(options, name) != parser.get_default(name) for name in filters):
        parser.error("--record needs all cases: leave out the filters")
    return options


def is_selected(case, options):
    if options.show:
        return case.id == options.show
    return (
        (options.full or case.is_sampled)
        and int(case.id[:5], 16) % options.sample == 0
        and re.fullmatch(options.category, case.category)
        and re.search(options.path, case.path)
    )


def selected_cases(kind, resource, fields, options):
    generated = (*cases_of(kind, resource, fields), *verb_cases(kind, resource))
    return list({case.id: case for case in generated if is_selected(case, options)}.values())


def result_of(case, answers, ignored):
    expected, actual = (verdicts.verdict(case, answer) for answer in answers)
    for values in (expected[2], actual[2]) if ignored else ():
        for path in [path for path in values if re.search(ignored, path)]:
            del values[path]
    message = next((body.get("message", "") for code, body in reversed(answers) if not 200 <= code < 300), "")
    return report.Result(case, expected, actual, message)


async def compare(options, reference, windlass):
    """Yield each kind's resource and the results of its selected cases."""
    fields = Fields(await reference.document("/openapi/v2"))
    for kind in kinds().values():
        if not any(re.fullmatch(options.kind, name) for name in (kind.name, kind.base["apiVersion"])):
            continue
        resource = resource_of(kind, entries(kind, await reference.document(group_path(kind))))
        cases = await asyncio.to_thread(selected_cases, kind, resource, fields, options)
        expected = await reference.answers(kind, resource, cases)
        cases = [case for case in cases if case.id in expected and expected[case.id][0] != NOT_STORED]
        actual = await windlass.answers(kind, resource, cases)
        results = []
        for case in cases:
            results.append(result_of(case, (expected[case.id], actual[case.id]), options.ignore))
            await asyncio.sleep(0)  # the API server logs a blocked event loop
        for result in results if options.show else ():
            report.print_case(result, (expected[options.show], actual[options.show]))
        if results:
            yield resource, results


async def main(options):
    total, differences, recorder = 0, [], recording.Recorder() if options.record else None
    async with AsyncExitStack() as stack:
        reference = CachedReference(options.cache, options.kubeconfig, stack)
        windlass = await Session(await stack.enter_async_context(servers.windlass())).prepare()
        async for resource, results in compare(options, reference, windlass):
            total += len(results)
            differences += [result for result in results if result.cause]
            if recorder:
                recorder.add(resource, results)
    undocumented = [result for result in differences if not known.explanations(result)]
    if not options.show:
        shown = [one for one in (differences if options.known else undocumented) if options.cause in one.cause]
        report.print_differences(shown, options.examples)
        report.print_totals(total, differences, undocumented)
    if recorder:
        recorder.save()
    return 1 if undocumented or not total else 0


if __name__ == "__main__":
    structlog.configure(wrapper_class=structlog.make_filtering_bound_logger(logging.ERROR))
    with seldom_collecting():
        sys.exit(asyncio.run(main(parse_arguments())))
