"""Automatic certificates on a whole control plane, with a simulated CA and clock."""

import asyncio
import base64
import socket
import subprocess
import sys
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from functools import partial
from types import SimpleNamespace

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.serialization import Encoding, load_pem_private_key
from marshmallow import ValidationError

from tests.support.ingresses import make_secret
from tests.support.waiting import eventually
from windlass import ForbiddenError, WindlassError
from windlass.apis.resources import CONFIGMAPS, EVENTS, INGRESSCLASSES, INGRESSES, LEASES, NAMESPACES, SECRETS
from windlass.testing.clock import FakeClock
from windlass_network.acme import issuer, renewal, self_check
from windlass_network.acme.authority import Authority, OrderError, new_key, retry_delay
from windlass_network.acme.history import LABEL, History, from_config_map, name_of, to_config_map
from windlass_network.acme.plan import annotation_errors, find_blocking_ingress, find_conflicting_ingress, requested
from windlass_network.acme.plugin import AcmeSchema, build_controller
from windlass_network.acme.secrets import account_thumbprint
from windlass_network.ingress import status
from windlass_network.ingress.challenges import ACME_ANNOTATION
from windlass_network.ingress.model import CONTROLLER, Certificate

CONFIG = {"directory": "https://ca.invalid/directory"}
NOW = datetime(2026, 1, 1, tzinfo=UTC)
DAY = 86400


def ingress(name, *hosts, namespace="default", acme="true", secret="tls"):
    return {
        "metadata": {"name": name, "namespace": namespace, "annotations": {ACME_ANNOTATION: acme}},
        "spec": {
            "ingressClassName": "nginx",
            "rules": [{"host": host} for host in hosts],
            "tls": [{"hosts": list(hosts), "secretName": secret}],
        },
    }


class World:
    """A manager that can be restarted, and a CA that issues certificates for 90 days unless it has an `error`."""

    def __init__(self, cluster):
        self.cluster, self.client, self.clock = cluster, cluster.client, FakeClock(NOW)
        self.orders, self.error, self.manager = [], None, None
        self.advice, self.queries = (None, timedelta()), []

    async def start(self, config=CONFIG, **services):
        if self.manager:
            self.manager.cancel()
            await asyncio.wait([self.manager])
        self.cluster.run_controllers(
            lambda one: build_controller(replace(one, config=config, clock=self.clock, **services))
        )
        self.manager = self.cluster.tasks[-1]

    async def order(self, _work, _account, hosts):
        self.orders.append((self.clock.now(), hosts))
        if self.error:
            raise self.error
        pem, name, now = new_key(), x509.Name([]), self.clock.now()
        key = load_pem_private_key(pem, None)
        builder = x509.CertificateBuilder(name, name, key.public_key(), 1, now, now + timedelta(days=90))
        builder = builder.add_extension(x509.SubjectAlternativeName(map(x509.DNSName, hosts)), critical=True)
        return Certificate(builder.sign(key, hashes.SHA256()).public_bytes(Encoding.PEM), pem)

    async def advise(self, _work, _chain):
        self.queries.append(self.clock.now())
        if isinstance(self.advice, Exception):
            raise self.advice
        return self.advice

    async def reported(self, reason, text="", namespace="default", step=0):
        """Wait for an event, and let `step` seconds pass between polls."""

        async def find():
            events = await self.cluster.items(EVENTS, namespace)
            return next((one for one in events if one["reason"] == reason and text in one["message"]), None)

        return await eventually(find, 60, step=partial(self.clock.advance, step) if step else None)

    async def secret(self):
        return await self.client.get(SECRETS, "tls", "default")


@pytest.fixture
async def world(cluster, monkeypatch):
    world = World(cluster)
    monkeypatch.setattr(issuer, "in_own_thread", world.order)
    monkeypatch.setattr(renewal, "in_own_thread", world.advise)
    monkeypatch.setattr(self_check, "UNREACHABLE_SECONDS", 0)
    await cluster.client.create(NAMESPACES, {"metadata": {"name": "other"}})
    await cluster.client.create(INGRESSCLASSES, {"metadata": {"name": "nginx"}, "spec": {"controller": CONTROLLER}})
    await world.start()
    return world


async def test_a_certificate_is_renewed_in_place_after_two_thirds_of_its_life(world):
    await world.client.create(INGRESSES, ingress("web", "a.example"))
    await world.reported("CertificateIssued", "renewal is due at 2026-03-02T00:00:00Z")
    first = await world.client.patch(SECRETS, "tls", {"metadata": {"labels": {"team": "a"}}}, "default")
    assert first["type"] == "kubernetes.io/tls"
    world.clock.move(59 * DAY)
    await world.reported("CertificateIssued", "renewal is due at 2026-05-01", step=1800)
    second = await world.secret()
    assert [(at - NOW).days for at, _ in world.orders] == [0, 60]
    assert (second["metadata"]["uid"], second["metadata"]["labels"]["team"]) == (first["metadata"]["uid"], "a")
    assert second["data"]["tls.key"] != first["data"]["tls.key"]


async def test_ingresses_that_share_a_secret_share_a_certificate(world):
    await world.client.create(INGRESSES, ingress("a", "a.example"))
    await world.client.create(INGRESSES, ingress("b", "b.example", "*.b.example"))
    await world.reported("CertificateIssued", "a.example, b.example;")
    await world.reported("CertificateSkipped", "host *.b.example gets no certificate")


async def test_a_damaged_certificate_and_one_from_another_ca_are_replaced(world):
    await world.client.create(INGRESSES, ingress("web", "a.example"))
    await world.reported("CertificateIssued")
    world.clock.move(DAY)
    await world.client.patch(SECRETS, "tls", {"data": {"tls.crt": base64.b64encode(b"x").decode()}}, "default")
    await world.reported("CertificateIssued", "2026-03-03")
    world.clock.move(DAY)
    await world.start({"directory": "https://second.invalid/directory"})
    await world.reported("CertificateIssued", "2026-03-04")
    assert len(world.orders) == 3


async def test_a_secret_of_the_user_is_never_overwritten(world):
    own = await world.client.create(SECRETS, {"metadata": {"name": "tls"}, "stringData": {"a": "b"}}, "default")
    await world.client.create(INGRESSES, ingress("web", "a.example"))
    await world.reported("CertificateSkipped", "Secret default/tls was not created for automatic certificates")
    assert (world.orders, await world.secret()) == ([], own)
    await world.client.delete(SECRETS, "tls", "default")
    await world.reported("CertificateIssued")


async def test_a_secret_that_appears_during_the_order_is_not_overwritten(world, monkeypatch):
    async def order(*arguments):
        await world.client.create(SECRETS, {"metadata": {"name": "tls"}}, "default")
        return await world.order(*arguments)

    monkeypatch.setattr(issuer, "in_own_thread", order)
    await world.client.create(INGRESSES, ingress("web", "a.example"))
    await world.reported("CertificateSkipped", "is left as it is")
    assert not (await world.secret()).get("data")


@pytest.mark.parametrize("served", ["a.shop.example", "*.shop.example"])
async def test_a_host_of_another_namespace_gets_no_certificate(world, served):
    await world.client.create(INGRESSES, ingress("owner", served, namespace="other", acme="false"))
    await world.client.create(INGRESSES, ingress("web", "a.shop.example"))
    await world.reported("CertificateSkipped", "Ingress other/owner of another namespace serves it")
    assert world.orders == []
    await world.client.delete(INGRESSES, "owner", "other")
    await world.reported("CertificateIssued")


async def test_another_namespace_cannot_stop_renewals(world):
    await world.client.create(INGRESSES, ingress("web", "a.example"))
    await world.reported("CertificateIssued")
    await world.client.create(INGRESSES, ingress("late", "a.example", namespace="other"))
    await world.client.patch(INGRESSES, "web", {"spec": {"rules": [{"host": "a.example"}, {}]}}, "default")
    await world.reported("CertificateSkipped", namespace="other")
    world.clock.move(60 * DAY)
    await world.reported("CertificateIssued", "2026-05-01", step=60)
    assert await world.cluster.items(SECRETS, "other") == []


def without_rule(obj):
    return {**obj, "spec": {**obj["spec"], "rules": [{"host": "own.example"}]}}


async def test_a_tls_entry_without_a_rule_does_not_block_the_namespace_that_has_one(world):
    await world.client.create(INGRESSES, without_rule(ingress("listed", "a.example", namespace="other", acme="false")))
    await world.client.create(INGRESSES, ingress("web", "a.example"))
    await world.reported("CertificateIssued")


@pytest.mark.parametrize("is_holder", [False, True])
def test_a_rule_outranks_an_older_tls_entry(is_holder):
    older, newer = without_rule(ingress("older", "a.example", namespace="other")), ingress("newer", "a.example")
    older["metadata"] |= {"creationTimestamp": "2025", "generation": 1}
    newer["metadata"] |= {"creationTimestamp": "2026", "generation": 1}
    assert find_blocking_ingress(older, "a.example", [older, newer], is_holder=is_holder) == "default/newer"


def test_tls_entries_do_not_multiply_with_rules():
    wide = ingress("web", *(f"h{number}.example" for number in range(2000)))
    wide["spec"]["tls"] = [{"secretName": f"s{number}"} for number in range(2000)]
    assert sum(map(len, requested(wide).values())) == 1000
    (message,) = annotation_errors(wide, is_served=True)
    assert "only the first 1000 hosts" in message


@pytest.mark.parametrize("stored_by_0_2", [False, True])
async def test_a_secret_that_is_replaced_with_its_own_data_stays_managed(world, stored_by_0_2):
    name = name_of(CONFIG["directory"], "", "", "default/tls", "a.example")

    async def has_fingerprint():
        return (await world.client.get(CONFIGMAPS, name, "kube-system"))["data"].get("fingerprint")

    async def is_labelled():
        return (await world.secret())["metadata"].get("labels")

    await world.client.create(INGRESSES, ingress("web", "a.example"))
    await world.reported("CertificateIssued")
    await eventually(has_fingerprint, 60)
    if stored_by_0_2:
        await world.client.patch(CONFIGMAPS, name, {"data": {"fingerprint": None}}, "kube-system")
        await eventually(has_fingerprint, 60)
    await world.client.update(SECRETS, {**await world.secret(), "metadata": {"name": "tls", "namespace": "default"}})
    await eventually(is_labelled, 60)
    assert len(world.orders) == 1
    await world.client.update(SECRETS, {**make_secret(), "metadata": {"name": "tls", "namespace": "default"}})
    await world.reported("CertificateSkipped", "is left as it is")


async def test_the_ca_can_bring_a_renewal_forward(world):
    await world.client.create(INGRESSES, ingress("web", "a.example"))
    await world.reported("CertificateIssued")
    world.advice = NOW + timedelta(days=1), timedelta()
    world.clock.move(DAY)
    await eventually(lambda: len(world.orders) > 1, 60, step=partial(world.clock.advance, 60))
    assert world.orders[1][0] < NOW + timedelta(days=60)


@pytest.mark.parametrize(("retry_after", "interval"), [(0, 6 * 3600), (1, 60), (7200, 7200), (30 * DAY, DAY)])
async def test_renewal_information_is_queried_as_often_as_the_ca_requests(world, retry_after, interval):
    world.advice = None, timedelta(seconds=retry_after)
    advice = renewal.RenewalAdvice(Authority(**CONFIG), world.clock)
    for seconds in (0, interval - 1, 1):
        world.clock.move(seconds)
        await advice.suggested_time("default/tls", b"chain")
    assert world.queries == [NOW, NOW + timedelta(seconds=interval)]


@pytest.mark.parametrize("advice", [(NOW + timedelta(days=89), timedelta()), OrderError("unreachable")], ids=str)
async def test_late_or_missing_renewal_information_does_not_delay_a_renewal(world, advice):
    world.advice = advice
    await world.client.create(INGRESSES, ingress("web", "a.example"))
    await world.reported("CertificateIssued")
    await eventually(lambda: world.queries, 60, step=partial(world.clock.advance, 1800))
    world.clock.move(60 * DAY)
    await eventually(lambda: len(world.orders) == 2, 60, step=partial(world.clock.advance, 60))
    assert world.orders[1][0] < NOW + timedelta(days=89)


async def publish(world, port):
    """Create the Lease of an ingress controller on a port of the loopback address."""
    metadata = {"name": "ingress", "labels": {status.LABEL: "true"}, "annotations": {status.PORTS: f"{port}:1"}}
    await world.client.create(LEASES, {"metadata": metadata, "spec": {"holderIdentity": "127.0.0.1"}}, status.NAMESPACE)


@pytest.fixture
async def loaded_hosts(world, monkeypatch):
    """An ingress that responds to the challenges of the hosts in this set."""
    hosts = set()

    async def respond(request):
        account = await world.client.get(SECRETS, "windlass-acme-account", "kube-system")
        text = f"{request.path.removeprefix('/.well-known/acme-challenge/')}.{account_thumbprint(account)}"
        return web.Response(text=text, status=200 if request.host in hosts else 404)

    monkeypatch.setattr(self_check, "REQUEST_SECONDS", 60)
    async with RawTestServer(respond) as server:
        await publish(world, server.port)
        yield hosts


async def test_an_order_waits_until_the_ingress_serves_every_host(world, loaded_hosts, monkeypatch):
    monkeypatch.setattr(self_check, "NOT_READY_SECONDS", 1000 * DAY)
    loaded_hosts.add("a.example")
    await world.client.create(INGRESSES, ingress("web", "a.example", "b.example"))
    await world.reported("CertificatePending", "does not serve it for b.example (status 404)")
    assert world.orders == []
    loaded_hosts.add("b.example")
    await world.reported("CertificateIssued", step=2)


@pytest.mark.usefixtures("loaded_hosts")
async def test_another_server_at_the_published_address_only_delays_the_order(world):
    await world.client.create(INGRESSES, ingress("web", "a.example"))
    await world.reported("SelfCheckFailed", "status 404", step=30)
    await world.reported("CertificateIssued")
    assert world.orders[0][0] >= NOW + timedelta(seconds=self_check.NOT_READY_SECONDS)


async def test_a_cluster_that_cannot_reach_its_published_address_gets_certificates(world, monkeypatch):
    monkeypatch.setattr(self_check, "UNREACHABLE_SECONDS", 30)
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        await publish(world, closed.getsockname()[1])
        await world.client.create(INGRESSES, ingress("web", "a.example"))
        await world.reported("SelfCheckFailed", "cannot be reached", step=10)
    await world.reported("CertificateIssued")


async def test_the_back_off_honours_retry_after_and_survives_a_restart(world):
    world.error = OrderError("rate limited", timedelta(hours=5))
    await world.client.create(INGRESSES, ingress("web", "a.example"))
    await world.reported("CertificateFailed", "rate limited. The next attempt is at 2026-01-01T05:00:01Z")
    world.error = None
    await world.start()
    await world.reported("CertificateIssued", step=1800)
    assert len(world.orders) == 2
    assert world.orders[1][0] > NOW + timedelta(hours=5)


async def test_deleting_the_history_retries_at_once_and_an_unused_one_expires(world):
    world.error = OrderError("no such host")
    await world.client.create(INGRESSES, ingress("web", "a.example"))
    event = await world.reported("CertificateFailed", "no such host")
    world.error = None
    await world.client.delete(CONFIGMAPS, event["message"].split("kube-system/")[1].split()[0], "kube-system")
    await world.reported("CertificateIssued")
    await world.client.delete(INGRESSES, "web", "default")

    async def is_deleted():
        return not await world.cluster.items(CONFIGMAPS, "kube-system", label_selector=LABEL)

    await eventually(is_deleted, 60, step=partial(world.clock.advance, 30 * DAY))


async def test_a_certificate_that_cannot_be_stored_is_not_ordered_again(world, monkeypatch):
    create = world.client.create

    async def create_without_quota(resource, obj, *arguments):
        if obj["metadata"].get("name") == "tls" and world.clock.now() == NOW:
            raise ForbiddenError("exceeded quota")
        return await create(resource, obj, *arguments)

    monkeypatch.setattr(world.client, "create", create_without_quota)
    await world.client.create(INGRESSES, ingress("web", "a.example"))
    await world.reported("CertificateFailed", "exceeded quota")
    await world.reported("CertificateIssued", step=5)
    assert len(world.orders) == 1


async def test_missing_configuration_is_reported_in_an_event(world):
    await world.start({})
    await world.client.create(INGRESSES, ingress("web", "a.example"))
    event = await world.reported("AcmeNotConfigured", "[plugins.config.windlass-network-acme]")
    assert (event["involvedObject"]["kind"], world.orders) == ("Ingress", [])


def test_without_configuration_no_library_is_imported():
    modules = "windlass_network.acme.plugin, windlass_network.acme.unconfigured"
    program = f"import sys, {modules}; print(*{{'acme', 'requests', 'cryptography'}} & set(sys.modules))"
    assert subprocess.check_output([sys.executable, "-c", program], text=True).split() == []


@pytest.mark.parametrize(
    "section",
    [
        {"email": "a@example.com"},
        {"directory": "http://ca.example/"},
        {**CONFIG, "email": "nobody"},
        {**CONFIG, "eab_key_id": "id"},
    ],
)
def test_invalid_configuration(section):
    with pytest.raises(ValidationError):
        AcmeSchema().load(section)


@pytest.mark.parametrize(
    ("obj", "is_served", "expected"),
    [
        (ingress("web", "a.example", acme="yes"), True, 'must be "true" or "false"'),
        (ingress("web", "a.example"), False, "only the built-in ingress"),
        (ingress("web", "a.example", secret=""), True, "spec.tls[0] needs a secretName"),
        (ingress("web"), True, "spec.tls[0] needs hosts"),
        ({**ingress("web"), "spec": {}}, True, "spec.tls is empty"),
    ],
)
def test_mistakes(obj, is_served, expected):
    (message,) = annotation_errors(obj, is_served=is_served)
    assert expected in message


@pytest.mark.parametrize(("generation", "conflicting"), [(1, ""), (2, "b/newer")])
def test_an_older_ingress_keeps_a_host_only_if_it_had_it_from_the_start(generation, conflicting):
    older = {"metadata": {"namespace": "a", "name": "older", "creationTimestamp": "2025", "generation": generation}}
    newer = {"metadata": {"namespace": "b", "name": "newer", "creationTimestamp": "2026", "generation": 1}}
    assert find_conflicting_ingress(older, [older, newer]) == conflicting
    assert find_conflicting_ingress(newer, [older, newer]) == "a/older"


def test_failures_stay_below_five_in_any_hour():
    history, attempts = History("a/b"), [NOW]
    for _ in range(12):
        history = from_config_map(to_config_map("x", history.failed(attempts[-1], "failed")))
        attempts.append(history.next_attempt)
    assert all(fifth - first > timedelta(hours=1) for first, fifth in zip(attempts, attempts[4:], strict=False))
    assert attempts[-1] - attempts[-2] == timedelta(hours=8)


def test_five_duplicates_a_week_but_any_number_of_timely_renewals():
    duplicated = renewed = History("a/b")
    for hour in range(5):
        now = NOW + timedelta(hours=hour)
        assert duplicated.next_attempt < now
        duplicated = duplicated.issued(now, now + timedelta(days=60), ())
        renewed = renewed.issued(now, now + timedelta(hours=1), ())
    assert duplicated.next_attempt == NOW + timedelta(days=7)
    assert renewed.next_attempt < NOW


@pytest.mark.parametrize(
    ("header", "seconds"),
    [("120", 120), ("Thu, 01 Jan 2026 01:00:00 GMT", 3600), ("", 0), ("-5", 0), ("soon", 0), ("9" * 12, 30 * DAY)],
)
def test_retry_after(header, seconds):
    assert retry_delay(header, NOW) == timedelta(seconds=seconds)


async def test_a_back_off_from_a_fast_clock_ends_with_its_correction(world):
    world.error = OrderError("the CA's certificate has expired")
    world.clock.jump(365 * DAY)
    await world.client.create(INGRESSES, ingress("web", "a.example"))
    await world.reported("CertificateFailed", "has expired")
    world.error = None
    world.clock.jump(-365 * DAY)
    await world.reported("CertificateIssued", step=15)
    assert world.orders[-1][0] < NOW + timedelta(days=1)


async def test_renewal_information_is_queried_after_the_clock_was_set_back(world):
    advice = renewal.RenewalAdvice(Authority(**CONFIG), world.clock)
    for _ in range(2):
        await advice.suggested_time("default/tls", b"chain")
        world.clock.jump(-365 * DAY)
        world.clock.move(DAY)
    assert len(world.queries) == 2


class Solver:
    """Accepts the hosts in `accepted`, cannot decide while that is None, and raises the `errors` of its methods."""

    def __init__(self):
        self.accepted = {"a.example", "*.a.example"}
        self.calls = []
        self.errors = {}

    async def accepted_hosts(self, _namespace, _hosts):
        if "accept" in self.errors:
            raise self.errors["accept"]
        return self.accepted

    async def present_challenges(self, values):
        self._called("present", values)

    async def remove_challenges(self, values):
        self._called("remove", values)

    def _called(self, method, values):
        self.calls.append((method, *sorted(values)))
        if method in self.errors:
            raise self.errors[method]


@pytest.fixture
async def solver(world, monkeypatch):
    solver = Solver()

    async def call_authority(work, *arguments):
        if work.__name__ == "begin":
            _account, hosts, dns_hosts = arguments
            return SimpleNamespace(hosts=hosts, dns_values=lambda: dict.fromkeys(dns_hosts, "value"))
        solver.calls.append((work.__name__,))
        return await world.order(work, b"", arguments[0].hosts if work.__name__ == "finish" else arguments[1])

    monkeypatch.setattr(issuer, "in_own_thread", call_authority)
    await world.start(challenge_solvers={"test": solver})
    return solver


async def test_a_solver_presents_its_hosts_during_the_validation(world, solver):
    await world.client.create(INGRESSES, ingress("web", "*.a.example", "a.example", "http.example"))
    await world.reported("CertificateIssued", "*.a.example, a.example, http.example;")
    hosts = ("*.a.example", "a.example")
    assert solver.calls == [("present", *hosts), ("finish",), ("remove", *hosts)]


async def test_an_order_leaves_out_the_hosts_that_its_wildcard_covers(world, solver):
    solver.accepted.add("shop.a.example")
    await world.client.create(INGRESSES, ingress("web", "*.a.example", "shop.a.example", "x.shop.a.example"))
    await world.reported("CertificateIssued")
    assert [hosts for _time, hosts in world.orders] == [("*.a.example", "x.shop.a.example")]
    assert solver.calls[0] == ("present", "*.a.example")


@pytest.mark.usefixtures("solver")
async def test_a_declined_wildcard_covers_no_host(world):
    await world.client.create(INGRESSES, ingress("web", "*.b.example", "shop.b.example"))
    await world.reported("CertificateIssued")
    assert [hosts for _time, hosts in world.orders] == [("shop.b.example",)]


async def test_a_solvers_failure_backs_off_and_cleans_up(world, solver):
    solver.errors["present"] = WindlassError("the zone is down")
    await world.client.create(INGRESSES, ingress("web", "*.a.example"))
    await world.reported("CertificateFailed", "the zone is down. The next attempt is at 2026-01-01T00:00:15Z")
    assert solver.calls == [("present", "*.a.example"), ("remove", "*.a.example")]


async def test_a_challenge_that_stays_does_not_cost_the_certificate(world, solver):
    solver.errors["remove"] = WindlassError("the zone is down")
    await world.client.create(INGRESSES, ingress("web", "*.a.example"))
    await world.reported("ChallengeNotRemoved", "the zone is down")
    await world.reported("CertificateIssued")


async def test_a_declined_wildcard_is_ordered_once_it_is_accepted(world, solver):
    await world.client.create(INGRESSES, ingress("web", "*.b.example"))
    await world.reported("CertificateSkipped", "no plugin accepts it")
    solver.accepted.add("*.b.example")
    await world.reported("CertificateIssued", "*.b.example", step=1)
    assert world.orders[0][0] - NOW < timedelta(minutes=10)


async def test_an_undecided_solver_is_waited_for_instead_of_using_http(world, solver):
    solver.accepted = None
    await world.client.create(INGRESSES, ingress("plain", "a.example"))
    await world.reported("CertificateFailed", "waits: the solver test has not checked", step=20)
    solver.accepted = {"a.example"}
    await world.reported("CertificateIssued", step=20)
    assert solver.calls == [("present", "a.example"), ("finish",), ("remove", "a.example")]


async def test_a_failing_solver_holds_up_only_wildcards_for_long(world, solver):
    solver.errors["accept"] = WindlassError("broken")
    await world.client.create(INGRESSES, ingress("wild", "*.a.example", "b.example", secret="wild"))
    await world.client.create(INGRESSES, ingress("plain", "a.example"))
    await world.reported("CertificateFailed", "default/wild waits: the solver test failed: broken", step=20)
    await world.reported("CertificateIssued", step=20)
    assert [hosts for _time, hosts in world.orders] == [("a.example",)]


@pytest.mark.parametrize("served", ["shop.a.example", "*.a.example"])
async def test_a_wildcard_over_another_namespaces_host_gets_no_certificate(world, solver, served):
    await world.client.create(INGRESSES, ingress("owner", served, namespace="other", acme="false"))
    await world.client.create(INGRESSES, ingress("web", "*.a.example"))
    await world.reported("CertificateSkipped", "Ingress other/owner of another namespace serves it")
    assert solver.calls == []
    await world.client.delete(INGRESSES, "owner", "other")
    await world.reported("CertificateIssued")


@pytest.mark.long
def test_the_client_and_the_manager_import_nothing_for_solvers_by_themselves():
    program = "import sys, windlass.manager.main, windlass_network.acme.controller; print(*sys.modules)"
    modules = subprocess.check_output([sys.executable, "-c", program], text=True).split()
    assert {"windlass_network.acme.solvers", "windlass.plugin.interfaces.challenges"}.isdisjoint(modules)
