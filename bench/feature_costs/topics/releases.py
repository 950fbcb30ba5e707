"""The history of an application, and a return to an earlier release. It needs Helm."""

import json
from contextlib import contextmanager
from functools import partial
from itertools import count

from feature_costs.clusters import WINDLASS, command_cpu_ms, running_cluster, servers_of
from feature_costs.row import Row
from feature_costs.workloads import config_map, deployment

OBJECTS = 20
RELEASES = 3


def manifests(size, version):
    """Return an application in which each release changes the Deployments, and none the ConfigMaps."""
    settings = {f"KEY_{number}": f"value {number}" for number in range(20)}
    items = [config_map(f"settings-{number}", settings) for number in range(size // 2)]
    items += [deployment(f"web-{number}", 0, image=f"web:{version}") for number in range(size // 2)]
    return "\n---\n".join(map(json.dumps, items))


@contextmanager
def released(cluster, size):
    """Release an application with each program. Yield for each a function that returns the cost of a command."""
    chart = cluster.data_dir.with_name("chart")
    file = chart / "templates/shop.yaml"
    file.parent.mkdir(parents=True, exist_ok=True)
    (chart / "Chart.yaml").write_text("apiVersion: v2\nname: shop\nversion: 1.0.0\n")
    cost = partial(command_cpu_ms, servers=servers_of(cluster), env=cluster.environment)
    with cluster.temporary_namespace() as ours, cluster.temporary_namespace() as theirs:

        def windlass(*arguments):
            return cost(WINDLASS, *arguments, "-n", ours)

        def helm(*arguments):
            return cost("helm", *arguments, "-n", theirs)

        for version in range(RELEASES):
            file.write_text(manifests(size, version))
            windlass("apply", "-f", file, "--applyset", "shop")
            helm("upgrade", "--install", "shop", chart)
        yield windlass, helm


@contextmanager
def history(cluster, size):
    with released(cluster, size) as (windlass, helm):
        yield [partial(windlass, "releases", "shop"), partial(helm, "history", "shop")]


@contextmanager
def rollback(cluster, size):
    def undo_last(program):
        numbers = count(RELEASES - 1)
        return lambda: program("rollback", "shop", str(next(numbers)))

    with released(cluster, size) as programs:
        yield list(map(undo_last, programs))


def rows():
    with running_cluster("hollow") as cluster:
        yield Row("`releases`", OBJECTS, "objects", "ms CPU", "`helm history`", partial(history, cluster))
        yield Row("`rollback`", OBJECTS, "objects", "ms CPU", "`helm rollback`", partial(rollback, cluster))
