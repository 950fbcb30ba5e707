"""The steps of `windlass rotate-ca` on real data directories. Orders are delivered by a function call."""

import base64
import shutil
import ssl
from dataclasses import replace
from datetime import timedelta
from itertools import count
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest
import yaml
from cryptography import x509

from windlass.apiserver.certificate_renewal import CertificateRenewal
from windlass.auth.kubeconfig import write_kubeconfig
from windlass.auth.pki import CertificateAuthority, CertificateRequest, _has_issued, authority_hashes
from windlass.certificates import LIFETIME_SECONDS, read_validity, write_private
from windlass.cli.local.datadir import DataDir
from windlass.clock import SystemClock
from windlass.errors import UnauthorizedError
from windlass.store.backup import encryption
from windlass.testing.clock import FakeClock
from windlass_auth.service_accounts.tokens import ServiceAccountTokens
from windlass_cluster.cluster import Cluster, issue_identities, renew_node_certificate
from windlass_cluster.expiry import check_node_certificate, describe_expiry
from windlass_cluster.joining.control_plane_keys import PATTERNS
from windlass_cluster.rotation import driver, machines, preflight
from windlass_cluster.rotation.driver import Driver
from windlass_cluster.rotation.machines import Machine
from windlass_cluster.rotation.orders import Order, RotationError, load_key, sign
from windlass_cluster.rotation.own_ca import read_own_ca
from windlass_cluster.rotation.staging import Staging, Step, generate_keys
from windlass_cluster.rotation.steps import LocalMachine
from windlass_cluster.store.keys import REPLACED_FILE
from windlass_cluster.zookeeper.member_dir import MemberDir
from windlass_cluster.zookeeper.roster import Member

STEPS = (Step.TRUST, Step.REISSUE, Step.SERVE, Step.RETIRE)


class Host:
    def __init__(self, root, name, number, *, joined=""):
        self.machine = Machine(name, f"192.0.2.{number}", 10250)
        self.cluster = Cluster("sqlite", "hollow", 6443, name, self.machine.address, "", joined=joined)
        self.data_dir = DataDir(root / name)
        self.data_dir.prepare()
        self.pki, self.staging = self.data_dir.pki, Staging(self.data_dir.pki)
        self.outage = None

    def execute_order(self, message):
        return LocalMachine(self.cluster, self.data_dir).execute_order(message)

    def boot(self):
        """Do with the files what `windlass up` does."""
        if self.cluster.joined:
            check_node_certificate(self.cluster, self.data_dir)
        else:
            issue_identities(self.data_dir, self.cluster)
            renew_node_certificate(self.data_dir, self.cluster, self.machine.name)

    def keys(self):
        return {path.read_bytes() for path in self.pki.rglob("*.key")}


class Hosts:
    """Two control planes and a worker."""

    def __init__(self, root):
        self.first, self.second = Host(root, "first", 1), Host(root, "second", 2)
        self.worker = Host(root, "worker", 3, joined="https://192.0.2.1:6443")
        self.all = [self.first, self.second, self.worker]
        self.first.boot()
        for path in (path for pattern in PATTERNS for path in self.first.data_dir.root.glob(pattern)):
            write_private(self.second.data_dir.root / path.relative_to(self.first.data_dir.root), path.read_bytes())
        self.second.boot()
        request = CertificateRequest("system:node:worker", ("system:nodes",), ("192.0.2.3",))
        pair = CertificateAuthority(self.first.pki).issue("node-worker", request)
        certificate, key = (path.rename(self.worker.pki / path.name) for path in pair)
        ca = Path(shutil.copy(self.first.pki / "ca.crt", self.worker.pki))
        write_kubeconfig(
            self.worker.data_dir.kubeconfig("node-worker"), server="", ca=ca, certificate=certificate, key=key
        )

    def fetch(self, server, path, context, *, body, timeout):
        (host,) = (one for one in self.all if server == f"https://{one.machine.endpoint}")
        try:
            return host.outage or (200, host.execute_order(body).encode())
        except (RotationError, OSError) as error:
            return 422, str(error).encode()

    def driver(self, on=None, skip=()):
        on = on or self.first
        return Driver(on.cluster, on.data_dir, [one.machine for one in self.all if one not in skip])

    def stage(self, **own):
        self.first.staging.create({**generate_keys(self.first.pki, token_key=True), **own})

    def advance(self, *steps, **options):
        for step in steps:
            self.driver(**options).advance(step)

    def rotate(self, **options):
        self.advance(*STEPS, **options)
        self.driver(**options).complete()

    def assert_all_trust_each_other(self):
        for host in self.all:
            for path in host.pki.glob("*.key"):
                if (certificate := path.with_suffix(".crt")).exists() and path.stem != "ca":
                    ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_cert_chain(certificate, path)
                    assert all(is_trusted(certificate.read_bytes(), by=other) for other in self.all), certificate


def is_trusted(certificate, *, by):
    authorities = x509.load_pem_x509_certificates((by.pki / "ca.crt").read_bytes())
    return any(_has_issued(one, x509.load_pem_x509_certificate(certificate)) for one in authorities)


@pytest.fixture
def hosts(tmp_path, monkeypatch):
    made = Hosts(tmp_path)
    monkeypatch.setattr(machines, "fetch", made.fetch)
    monkeypatch.setattr(machines, "CONCURRENT_ORDERS", 1)
    monkeypatch.setattr(driver, "SETTLE_SECONDS", 0)
    monkeypatch.setattr(encryption, "SCRYPT_COST", 2)
    monkeypatch.setattr("os.fsync", lambda _: None)
    return made


def test_every_key_is_replaced_and_the_machines_always_trust_each_other(hosts):
    old_keys, old_admin = set().union(*map(Host.keys, hosts.all)), (hosts.first.pki / "admin.crt").read_bytes()
    serving = (hosts.second.pki / "apiserver.crt").read_bytes()
    (old_authority,) = authority_hashes((hosts.first.pki / "ca.crt").read_bytes())
    hosts.stage()
    for step in STEPS:
        hosts.advance(step)
        for host in hosts.all:
            host.boot()
            assert "rotation of the CA is unfinished" in describe_expiry(host.cluster, host.data_dir).advice
            assert is_trusted(old_admin, by=host) == (step < Step.RETIRE)
        hosts.assert_all_trust_each_other()
        assert ((hosts.second.pki / "apiserver.crt").read_bytes() == serving) == (step < Step.SERVE)
    hosts.driver().complete()
    for host in hosts.all:
        assert not host.keys() & old_keys
        assert (host.data_dir.root / REPLACED_FILE).read_text() == old_authority
        assert not describe_expiry(host.cluster, host.data_dir).advice
    assert len(hosts.worker.keys()) == 1
    for name in ("ca.crt", "ca.key", "front-proxy/ca.crt", "service-account.key"):
        assert (hosts.first.pki / name).read_bytes() == (hosts.second.pki / name).read_bytes()


def test_kubeconfigs_get_the_new_keys_and_keep_the_users_settings(hosts):
    path = hosts.first.data_dir.kubeconfig("admin")
    path.write_text(path.read_text().replace("    user: admin", "    user: admin\n    namespace: shop"))
    hosts.stage()
    hosts.rotate()
    config = yaml.safe_load(path.read_text())
    embedded = config["clusters"][0]["cluster"] | config["users"][0]["user"]
    for key, name in {
        "certificate-authority": "ca.crt",
        "client-certificate": "admin.crt",
        "client-key": "admin.key",
    }.items():
        assert base64.b64decode(embedded[f"{key}-data"]) == (hosts.first.pki / name).read_bytes()
    assert config["contexts"][0]["context"]["namespace"] == "shop"


def test_after_a_crash_at_any_write_the_machines_start_and_the_rotation_continues(hosts, monkeypatch):
    old_keys, crashed, is_armed = set().union(*map(Host.keys, hosts.all)), set(), False
    real = Path.replace

    def crash_once(source, target):
        host = next((one for one in hosts.all if target.is_relative_to(one.data_dir.root)), None)
        if is_armed and host is not hosts.first and (point := (target, host.staging.step)) not in crashed:
            crashed.add(point)
            raise OSError("power failure")
        return real(source, target)

    hosts.stage()
    monkeypatch.setattr(Path, "replace", crash_once)
    for step in STEPS:
        while hosts.second.staging.step < step or hosts.worker.staging.step < step:
            is_armed = True
            try:
                hosts.advance(step)
            except RotationError as error:
                assert "power failure" in str(error)  # noqa: PT017 - the last attempt succeeds
            is_armed = False
            hosts.second.boot()
            hosts.worker.boot()
            hosts.assert_all_trust_each_other()
    hosts.driver().complete()
    assert len(crashed) > 50
    assert not old_keys & set().union(*map(Host.keys, hosts.all))


def test_certificates_are_renewed_by_their_own_ca_while_it_is_unfinished(hosts):
    hosts.stage()
    hosts.advance(Step.TRUST, Step.REISSUE)
    host = hosts.second
    later = FakeClock(read_validity(host.pki / "admin.crt").issued + timedelta(days=300))
    CertificateRenewal(host.data_dir.root, LIFETIME_SECONDS, later).renew_due()
    for name, folder in {"apiserver.crt": host.staging.previous, "admin.crt": host.staging.directory}.items():
        assert CertificateAuthority(folder).read_own((host.pki / name).read_bytes())[1].issued == later.now()


def test_another_control_plane_continues(hosts):
    hosts.stage()
    hosts.advance(Step.TRUST)
    hosts.rotate(on=hosts.second)
    assert not any(host.staging.exists for host in hosts.all)
    hosts.assert_all_trust_each_other()


@pytest.mark.parametrize(
    ("outage", "message"), [((0, b"timed out"), "cannot be reached: timed out"), ((404, b""), "Upgrade Windlass")]
)
def test_no_step_begins_without_a_node_unless_it_is_skipped_and_it_can_catch_up(hosts, outage, message):
    hosts.stage()
    hosts.worker.outage = outage
    with pytest.raises(RotationError, match=f"node worker: .*{message}"):
        hosts.advance(Step.TRUST)
    assert not hosts.second.staging.exists
    hosts.advance(Step.TRUST, Step.REISSUE, skip=[hosts.worker])
    hosts.worker.outage = None
    with pytest.raises(RotationError, match="node worker: it has missed the step trust"):
        hosts.advance(Step.SERVE, skip=[hosts.first, hosts.second])
    hosts.rotate()
    hosts.assert_all_trust_each_other()


def test_no_rotation_begins_while_a_promotion_or_demotion_is_unfinished(hosts):
    key = Path(shutil.copy(hosts.first.pki / "ca.key", hosts.worker.pki))
    with pytest.raises(RotationError, match=r"node worker: .*is unfinished.*`windlass demote`"):
        hosts.driver().states()
    key.unlink()
    assert len(hosts.driver().states()) == 3


def test_the_stopped_member_of_a_failed_conversion_does_not_hold_up_a_rotation(hosts, monkeypatch):
    monkeypatch.setattr(driver, "ZOOKEEPER_SECONDS", 0)
    member_dir = MemberDir(hosts.first.data_dir)
    member_dir.found(Member(1, "first", "127.0.0.1", 6481))
    member_dir.issue_certificate("127.0.0.1", LIFETIME_SECONDS)
    hosts.stage()
    hosts.rotate()
    assert not hosts.first.staging.exists


def test_the_wait_for_zookeeper_lasts_while_members_keep_restarting(hosts, monkeypatch):
    seconds = count(0, driver.ZOOKEEPER_SECONDS * 0.6)
    monkeypatch.setattr(driver, "time", SimpleNamespace(monotonic=seconds.__next__, sleep=lambda _: None))
    states, rotation = hosts.driver().states(), hosts.driver()

    def with_loading(number):
        return {key: replace(state, is_loading=index < number) for index, (key, state) in enumerate(states.items())}

    rotation.states = map(with_loading, (3, 3, 2, 2, 1, 1, 0)).__next__
    assert rotation._wait_for_zookeeper() == states
    rotation.states = lambda: with_loading(1)
    with pytest.raises(RotationError, match="has not restarted with the new certificates on first"):
        rotation._wait_for_zookeeper()


async def test_a_worker_gets_no_new_certificate_for_a_host_of_another_api_server(hosts, monkeypatch):
    published = []
    monkeypatch.setattr(preflight, "list_all", AsyncMock(return_value=published))
    states = hosts.driver().states()
    preflight.check_workers(states, await preflight.read_api_hosts(None, hosts.first.pki))
    published.append({"metadata": {"name": "apiserver-hosts-second"}, "data": {"hosts": "192.0.2.3"}})
    with pytest.raises(RotationError, match=r"node worker has the address 192\.0\.2\.3, at which clients reach"):
        preflight.check_workers(states, await preflight.read_api_hosts(None, hosts.first.pki))


def test_an_order_needs_the_ca_key_and_then_the_new_one(hosts, tmp_path):
    other = CertificateAuthority(tmp_path / "other").certificate_path.read_text()
    admin, old = (load_key(hosts.first.pki / name) for name in ("admin.key", "ca.key"))
    with pytest.raises(RotationError, match="not signed by this machine's CA"):
        hosts.worker.execute_order(sign(Order("worker", Step.TRUST, other), [admin]))
    with pytest.raises(RotationError, match="the order is for node second"):
        hosts.worker.execute_order(sign(Order("second", Step.TRUST, other), [old]))
    hosts.stage()
    hosts.advance(Step.TRUST)
    with pytest.raises(RotationError, match="another rotation"):
        hosts.worker.execute_order(sign(Order("worker", Step.REISSUE, other), [old]))
    assert other not in (hosts.worker.pki / "ca.crt").read_text()


@pytest.mark.parametrize(
    "message", [b"", b"[]", b'{"order": 1, "signatures": []}', b'{"order": "", "signatures": ["x"]}']
)
def test_a_malformed_order_is_rejected(hosts, message):
    with pytest.raises(RotationError, match="the order is invalid"):
        hosts.worker.execute_order(message)


def test_the_old_ca_key_alone_does_not_open_the_new_keys(hosts):
    (hosts.second.pki / "service-account.key").unlink()
    hosts.second.boot()
    hosts.stage()
    with pytest.raises(RotationError, match="node second: cannot decrypt the new keys"):
        hosts.advance(Step.TRUST)
    assert not hosts.second.staging.exists


def test_only_the_tokens_of_pods_outlive_the_rotation(hosts):
    def tokens():
        return ServiceAccountTokens(hosts.second.pki, SystemClock())

    hosts.stage()
    hosts.advance(Step.TRUST, Step.REISSUE)
    bound, unbound = (tokens().issue("ns", "app", one, audiences=(), seconds=600)[0] for one in ({"pod": {}}, {}))
    stored = tokens().issue_for_secret("ns", "app", "uid", "secret")
    assert all(map(tokens().verify, (bound, unbound, stored)))
    hosts.rotate()
    assert tokens().verify(bound)
    for token in (unbound, stored):
        with pytest.raises(UnauthorizedError):
            tokens().verify(token)


def test_pods_with_old_files_are_reported(hosts):
    def token():
        tokens = ServiceAccountTokens(hosts.first.pki, SystemClock())
        return tokens.issue("ns", "app", {"pod": {}}, audiences=(), seconds=600)[0].encode()

    files = {"old-ca": (hosts.first.pki / "ca.crt").read_bytes(), "old-token": token(), "other": b"\xff.a.b"}
    hosts.stage()
    hosts.advance(Step.TRUST, Step.REISSUE)
    files |= {"both-cas": (hosts.first.pki / "ca.crt").read_bytes(), "new-token": token()}
    for uid, content in files.items():
        write_private(hosts.worker.data_dir.agent("worker") / f"pods/{uid}/volumes/projected/api/..data/file", content)
    assert hosts.driver().states()[hosts.worker.machine].stale_pods == ["old-ca", "old-token"]


def test_a_ca_of_the_users_own(hosts, tmp_path):
    own = CertificateAuthority(tmp_path / "own", name="Example CA")
    same_name = CertificateAuthority(tmp_path / "same")
    leaf = own.issue("leaf", CertificateRequest("leaf"))
    good = (own.certificate_path, own.directory / "ca.key")
    for pair, message in {
        leaf: "self-signed CA",
        (good[0], leaf[1]): "is not the key of",
        (good[0], good[0]): "not an unencrypted EC private key",
        (same_name.certificate_path, same_name.directory / "ca.key"): "another subject",
    }.items():
        with pytest.raises(RotationError, match=message):
            read_own_ca(*pair, hosts.first.pki)
    hosts.stage(**read_own_ca(*good, hosts.first.pki))
    hosts.rotate()
    assert own.trusts((hosts.worker.pki / "node-worker.crt").read_bytes())
    assert not CertificateAuthority(hosts.second.pki).is_generated
