"""Watch Ingresses and the objects that they name, configure nginx, and report problems as events.

Two loops share the work. The first plans and writes the endpoints, which nginx follows at once. The second tests and
loads the configuration, which takes seconds while connections drain, and so must not delay the first.

Planning, rendering and writing grow with the number of Ingresses, so threads do them. The event loop also probes the
nodes and renews the Lease.
"""

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from windlass import AlreadyExistsError, Clock, ObjView
from windlass.aio import first, offload, shielded
from windlass.apimachinery.meta import key_of
from windlass.apis.resources import ENDPOINTSLICES, INGRESSCLASSES, INGRESSES, NAMESPACES, NODES, SECRETS, SERVICES
from windlass.client import Client, EventRecorder, Informer
from windlass.logs import get_logger
from windlass.objects import canonical_ip
from windlass_hostlib.holds import Holds
from windlass_hostlib.reachability.monitor import ReachabilityMonitor
from windlass_hostlib.reachability.verdicts import write_verdicts
from windlass_kinds.objects.access import HAS_USERS
from windlass_network.ingress.annotations.options import read_options
from windlass_network.ingress.certificates import read_certificate
from windlass_network.ingress.config.main import render
from windlass_network.ingress.listen import Listen
from windlass_network.ingress.model import (
    CONTROLLER,
    IS_DEFAULT,
    Cluster,
    IngressPlan,
    Problem,
    default_class,
    served_by_us,
)
from windlass_network.ingress.nginx import Nginx
from windlass_network.ingress.plan import group_slices, plan_ingress
from windlass_network.ingress.rejections import Rejections
from windlass_network.ingress.resolver import Resolver

SETTLE_SECONDS = 0.1
RETRY_SECONDS = 5.0
FIRST_LOOKUP_SECONDS = 5.0
SECRET_SELECTOR = "type!=helm.sh/release.v1"  # noqa: S105 - a field selector
"""Certificates and passwords can be in a Secret of any type. Helm's releases are large and contain neither."""
log = get_logger(__name__)


def _pod_cidrs(node: ObjView) -> Sequence[str]:
    return (node.get("spec") or {}).get("podCIDRs") or ()


def _addresses(node: ObjView) -> list[str]:
    return [canonical_ip(entry["address"]) for entry in (node.get("status") or {}).get("addresses") or ()]


class IngressController:
    """The loops. `class_name` is the IngressClass that is created if it is missing, and that has the settings.

    With a `data_dir`, the controller probes the nodes, and keeps requests away from those that it cannot reach.
    """

    def __init__(
        self,
        client: Client,
        nginx: Nginx,
        listen: Listen,
        clock: Clock,
        *,
        class_name: str = "",
        data_dir: Path | None = None,
    ) -> None:
        self._client = client
        self._nginx = nginx
        self._listen = listen
        self._clock = clock
        self._class_name = class_name
        self._recorder = EventRecorder(client, "ingress-controller", clock)
        self._changed = asyncio.Event()
        self._ingresses = Informer(client, INGRESSES, clock=clock)
        self._classes = Informer(client, INGRESSCLASSES, clock=clock)
        self._services = Informer(client, SERVICES, clock=clock)
        self._slices = Informer(client, ENDPOINTSLICES, clock=clock)
        self._secrets = Informer(client, SECRETS, clock=clock, field_selector=SECRET_SELECTOR)
        self._of_users = Informer(client, NAMESPACES, clock=clock, label_selector=HAS_USERS)
        self._informers = (self._ingresses, self._classes, self._services, self._slices, self._secrets, self._of_users)
        self._nodes = Informer(client, NODES, clock=clock)
        self._nodes.add_index("pod-cidr", _pod_cidrs)
        self._nodes.add_index("address", _addresses)
        self._nodes.on_event(self._on_node)
        self._data_dir = data_dir
        self._reachability: ReachabilityMonitor | None = None
        self._holds = Holds[str](clock)
        self._services.on_event(lambda _type, old, new: self._holds.forget(key_of(old)) if old and not new else None)
        self._text = ""
        self._resolver = Resolver(clock, self._changed.set)
        self._rejections = Rejections()
        self._planned = asyncio.Event()
        self._using_files = asyncio.Lock()
        self._cluster = Cluster(())
        self._plan = self._loaded = IngressPlan((), {}, {})
        self._reported: set[tuple[str, str, str]] = set()
        for informer in self._informers:
            informer.on_event(lambda *_: self._changed.set())

    async def run(self) -> None:
        """Serve until cancelled."""
        async with asyncio.TaskGroup() as group:
            group.create_task(self._recorder.run(), name="events")
            group.create_task(self._nginx.run(), name="nginx")
            # Planning does not wait for the Nodes: a change of their pod ranges triggers it again.
            for informer in (*self._informers, self._nodes):
                group.create_task(informer.run(), name=f"informer {informer.resource.plural}")
            for informer in self._informers:
                await informer.wait_synced()
            if self._data_dir is not None:
                group.create_task(self._keep_probing(self._data_dir), name="reachability")
            await self._ensure_class()
            # A running nginx would lose the endpoints of names that are not resolved yet.
            plan = await offload(plan_ingress, self._observe(), read_certificate)
            self._resolver.want(plan.external_names)
            await first(self._resolver.refresh(), self._clock.sleep(FIRST_LOOKUP_SECONDS))
            group.create_task(self._resolver.run(), name="resolver")
            group.create_task(self._keep_configured(), name="configuration")
            await self._keep_planning()

    def _on_node(self, _event_type: str, old: ObjView | None, new: ObjView | None) -> None:
        if any(read(old or {}) != read(new or {}) for read in (_pod_cidrs, _addresses)):
            self._changed.set()

    async def _ensure_class(self) -> None:
        """Create the IngressClass unless one of that name exists.

        It becomes the default class if there is none, so that Ingresses without a class are served too.
        """
        if not self._class_name or self._classes.get("", self._class_name):
            return
        annotations = {} if default_class(self._classes.list()) else {IS_DEFAULT: "true"}
        obj = {
            "apiVersion": "networking.k8s.io/v1",
            "kind": "IngressClass",
            "metadata": {"name": self._class_name, "annotations": annotations},
            "spec": {"controller": CONTROLLER},
        }
        try:
            await self._client.create(INGRESSCLASSES, obj)
        except AlreadyExistsError:
            log.debug("ingress_class_exists", name=self._class_name)

    async def _keep_probing(self, directory: Path) -> None:
        """Probe the nodes while the IngressClass allows it."""
        while True:
            if self._is_probing_enabled():
                await first(self._probe(directory), self._until_probing_toggled())
            else:
                write_verdicts(directory, {})
                await self._until_probing_toggled()

    async def _probe(self, directory: Path) -> None:
        self._reachability = ReachabilityMonitor(self._nodes, self._slices, self._clock, directory=directory)
        self._reachability.on_change(lambda _slices: self._changed.set())
        await self._reachability.run()

    def _is_probing_enabled(self) -> bool:
        options, _problems = read_options(self._classes.get("", self._class_name))
        return options.probe_nodes

    async def _until_probing_toggled(self) -> None:
        before = self._is_probing_enabled()
        toggled = asyncio.Event()
        stop = self._classes.on_event(lambda *_: toggled.set() if self._is_probing_enabled() != before else None)
        try:
            await toggled.wait()
        finally:
            stop()

    def _observe(self) -> Cluster:
        slices: dict[str, Sequence[ObjView]] = {**group_slices({key_of(obj): obj for obj in self._slices.list()})}
        if self._reachability is not None:
            slices = {key: self._reachability.usable(of_service) for key, of_service in slices.items()}
        services = {key_of(obj): obj for obj in self._services.list()}
        return Cluster(
            served_by_us(self._ingresses.list(), self._classes.list()),
            services,
            slices,
            {key_of(obj): obj for obj in self._secrets.list()},
            addresses=dict(self._resolver.addresses),
            ingress_class=self._classes.get("", self._class_name),
            held_until=self._held_until(services, slices) if self._nginx.lua_modules else {},
            pod_cidrs=sorted(self._nodes.index_values("pod-cidr")),
            node_addresses=self._resolver.own_addresses.union(self._nodes.index_values("address")),
            user_namespaces=frozenset(namespace["metadata"]["name"] for namespace in self._of_users.list()),
        )

    def _held_until(self, services: Mapping[str, ObjView], slices: Mapping[str, Sequence[ObjView]]) -> dict[str, int]:
        """Return the end of each hold as a time of day, which nginx obeys even if this process stops."""
        now = self._clock.now().timestamp()
        left = {key: self._holds.seconds_left(key, service, slices.get(key, ())) for key, service in services.items()}
        return {key: round(now + seconds) for key, seconds in left.items() if seconds}

    async def _keep_planning(self) -> None:
        while True:
            self._changed.clear()
            cluster = self._observe()
            plan = await offload(plan_ingress, cluster, read_certificate)
            self._resolver.want(plan.external_names)
            try:
                await self._write(cluster, plan)
            except OSError as error:
                self._retry(str(error))
            await self._changed.wait()
            await self._clock.sleep(SETTLE_SECONDS)

    async def _write(self, cluster: Cluster, plan: IngressPlan) -> None:
        """Write a plan's files, and only then offer it to the other loop: nginx would reject it without them."""
        async with self._using_files:
            await shielded(offload(self._nginx.files.write, plan))
            self._cluster = cluster
            self._plan = plan
        self._planned.set()

    async def _keep_configured(self) -> None:
        while True:
            await self._planned.wait()
            self._planned.clear()
            try:
                await self._configure(self._cluster, self._plan)
            except OSError as error:
                self._retry(str(error))

    async def _configure(self, cluster: Cluster, whole: IngressPlan) -> None:
        """Load a plan, without whatever nginx rejects. If it accepts nothing, the previous configuration stays."""
        plan = await offload(self._rejections.exclude, cluster, whole)
        error = await self._load(plan)
        if error:
            log.warning("ingress_configuration_rejected", error=error)
            await self._rejections.find(cluster, whole, self._test)
            plan = await offload(self._rejections.exclude, cluster, whole)
            error = await self._load(plan)
        if error:
            self._retry(error)
        self._report([*plan.problems, *self._port_problems(cluster)])

    def _port_problems(self, cluster: Cluster) -> list[Problem]:
        if not self._listen.is_https_taken:
            return []
        message = f"HTTPS is not served on a node where another program listens on port {self._listen.https_port}"
        secured = (ingress for ingress in cluster.ingresses if (ingress.get("spec") or {}).get("tls"))
        return [Problem(ingress, "TLSUnavailable", message) for ingress in secured]

    async def _load(self, plan: IngressPlan) -> str:
        """Return nginx's error, or ''."""
        text = await offload(self._render, plan)
        if text == self._text:
            return ""
        if error := await self._nginx.test(text):
            return error
        await self._nginx.use_tested((self._listen.http_port, self._listen.https_port))
        # The previous workers serve for another moment, and a newer plan may be waiting.
        async with self._using_files:
            self._nginx.files.remove_unused(replace(self._loaded, certificates={}), plan, self._plan)
        self._text = text
        self._loaded = plan
        log.info("ingress_applied", sites=len(plan.sites), upstreams=len(plan.upstreams))
        return ""

    def _render(self, plan: IngressPlan) -> str:
        return render(plan, self._listen, self._nginx.lua_modules, http2_directive=self._nginx.has_http2_directive)

    async def _test(self, plan: IngressPlan) -> str:
        return await self._nginx.test(await offload(self._render, plan))

    def _retry(self, error: str) -> None:
        log.error("ingress_not_applied", error=error, retry_seconds=RETRY_SECONDS)
        asyncio.get_running_loop().call_later(RETRY_SECONDS, self._changed.set)

    def _report(self, problems: Sequence[Problem]) -> None:
        """Record an event for each problem, once for as long as it lasts."""
        now = {(str(p.obj["metadata"].get("uid")), p.reason, p.message): p for p in problems}
        for key, problem in now.items():
            if key not in self._reported:
                name = f"{problem.obj['metadata'].get('namespace', '')}/{problem.obj['metadata']['name']}"
                log.warning("ingress_problem", ingress=name, reason=problem.reason, error=problem.message)
                self._recorder.event(problem.obj, "Warning", problem.reason, problem.message)
        self._reported = set(now)
