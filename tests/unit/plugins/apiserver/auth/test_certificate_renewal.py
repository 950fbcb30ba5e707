"""Certificates are renewed while the cluster runs, and running processes pick them up."""

import asyncio
import base64
import ssl
from datetime import UTC, datetime, timedelta

import pytest
from cryptography import x509
from prometheus_client import REGISTRY

from windlass import ConfigError, certificates
from windlass.apiserver.certificate_renewal import CertificateRenewal
from windlass.auth.pki import CertificateAuthority, CertificateRequest
from windlass.certificates import LIFETIME_SECONDS, Reloader, read_validity, replace_certificate
from windlass.cli.local.datadir import DataDir
from windlass.client import load_kubeconfig
from windlass.client.messages import HttpRequest
from windlass.testing.clock import FakeClock
from windlass_cluster.cluster import Cluster, issue_identities
from windlass_cluster.expiry import check_node_certificate, describe_expiry

CLUSTER = Cluster("sqlite", "hollow", 6443, "n1", "127.0.0.1", "", tls_sans=("api.example.org",))
DAY = timedelta(days=1)


@pytest.fixture
def data_dir(tmp_path):
    made = DataDir(tmp_path)
    made.prepare()
    issue_identities(made, CLUSTER)
    return made


def load(path):
    return x509.load_pem_x509_certificate(path.read_bytes())


def renew_after(data_dir, days):
    clock = FakeClock(read_validity(data_dir.pki / "admin.crt").issued + days * DAY)
    CertificateRenewal(data_dir.root, LIFETIME_SECONDS, clock).renew_due()
    return clock.now()


def test_the_validity_is_read_as_cryptography_reads_it(tmp_path, data_dir):
    late = CertificateAuthority(
        tmp_path / "late", FakeClock(read_validity(data_dir.pki / "ca.crt").issued + 10_000 * DAY)
    )
    for path in (data_dir.pki / "apiserver.crt", late.certificate_path):  # from 2050 on, X.509 has another time format
        assert read_validity(path).expires == load(path).not_valid_after_utc
    with pytest.raises(ValueError, match="has no PEM certificate"):
        read_validity(data_dir.pki / "ca.key")


def test_all_are_renewed_after_two_thirds_and_keep_their_key_and_names(data_dir):
    kubeconfig = data_dir.kubeconfig("admin")
    kubeconfig.write_text(kubeconfig.read_text() + "# the user's own line\n")
    before = {path: load(path) for path in data_dir.pki.rglob("*.crt")}
    renew_after(data_dir, 240)
    assert {path: load(path) for path in before} == before
    now = renew_after(data_dir, 245)
    for path, old in before.items():
        new = load(path)
        assert new == old if path.name == "ca.crt" else new.not_valid_after_utc == now + 365 * DAY
        assert (new.subject, new.public_key(), list(new.extensions)) == (
            old.subject,
            old.public_key(),
            list(old.extensions),
        )
    names = load(data_dir.pki / "apiserver.crt").extensions.get_extension_for_class(x509.SubjectAlternativeName)
    assert x509.DNSName("api.example.org") in names.value
    assert base64.b64encode((data_dir.pki / "admin.crt").read_bytes()) in kubeconfig.read_bytes()
    assert kubeconfig.read_text().endswith("# the user's own line\n")
    expiry = REGISTRY.get_sample_value(
        "windlass_certificate_expiration_timestamp_seconds", {"name": "front-proxy/client"}
    )
    assert expiry == (now + 365 * DAY).timestamp()


def test_a_certificate_from_another_ca_is_left_alone(data_dir, tmp_path):
    theirs, _ = CertificateAuthority(tmp_path / "other").issue("apiserver", CertificateRequest("theirs"))
    (data_dir.pki / "apiserver.crt").write_bytes(theirs.read_bytes())
    renew_after(data_dir, 300)
    assert load(data_dir.pki / "apiserver.crt") == load(theirs)


@pytest.mark.parametrize(
    ("days", "advice", "expired"),
    [
        (100, "", False),
        (320, "its renewal is overdue", False),
        (366, "windlass up", True),
        (-1, "check this machine's clock", False),
        (-8000, "windlass up", True),
    ],
)
def test_status_and_doctor_report_the_expiry(data_dir, days, advice, expired):
    expiry = describe_expiry(CLUSTER, data_dir, read_validity(data_dir.pki / "admin.crt").issued + days * DAY)
    assert (advice in expiry.advice, bool(expiry.advice), expiry.expired) == (True, bool(advice), expired)


def test_an_expired_node_is_advised_to_join_again(data_dir):
    past = FakeClock(read_validity(data_dir.pki / "admin.crt").issued - 400 * DAY)
    CertificateAuthority(data_dir.pki, past).issue("node-far", CertificateRequest("system:node:far"))
    with pytest.raises(ConfigError, match=r"node-far.crt expired .*windlass token create"):
        check_node_certificate(
            Cluster("", "hollow", 0, "far", "192.0.2.7", "", joined="https://192.0.2.1:6443"), data_dir
        )


@pytest.mark.parametrize("year", [1970, 2015, 2040, 2099])
def test_up_repairs_what_a_wrong_clock_has_issued_and_keeps_the_ca_key(tmp_path, year):
    data_dir = DataDir(tmp_path)
    wrong = CertificateAuthority(data_dir.pki, FakeClock(datetime(year, 1, 1, tzinfo=UTC)))
    wrong.issue("admin", CertificateRequest("admin", ("system:masters",)))
    before = load(wrong.certificate_path)
    issue_identities(data_dir, CLUSTER)
    assert not describe_expiry(CLUSTER, data_dir).expired
    assert (load(wrong.certificate_path) == before) == (year != 2099)
    load(data_dir.pki / "admin.crt").verify_directly_issued_by(before)


def test_a_clock_that_is_behind_does_not_shorten_a_renewed_certificate(data_dir):
    validity = read_validity(data_dir.pki / "admin.crt")
    behind = CertificateAuthority(data_dir.pki, FakeClock(validity.issued - 700 * DAY))
    assert behind.read_own(behind.renew((data_dir.pki / "admin.crt").read_bytes()))[1] == validity


async def test_server_and_client_use_renewed_certificates_for_new_connections(data_dir, monkeypatch):
    monkeypatch.setattr(certificates, "RELOAD_SECONDS", 0)
    pki, serials = data_dir.pki, []
    pair = (pki / "apiserver.crt", pki / "apiserver.key")

    def load_context():
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=pki / "ca.crt")
        context.verify_mode = ssl.CERT_REQUIRED
        context.load_cert_chain(*pair)
        return context

    reloader = Reloader(lambda: pair, load_context)
    context = reloader.current

    async def serve(reader, writer):
        serials.append(int(writer.get_extra_info("peercert")["serialNumber"], 16))
        await reader.readuntil(b"\r\n\r\n")
        writer.write(b"HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n")
        writer.close()

    transport = load_kubeconfig(data_dir.kubeconfig("admin"))
    async with await asyncio.start_server(serve, "127.0.0.1", 0, ssl=context) as server:
        transport.switch(f"https://127.0.0.1:{server.sockets[0].getsockname()[1]}")
        expected = [load(pki / "admin.crt").serial_number]
        await transport.request(HttpRequest("GET", "/"))
        renewed = CertificateAuthority(pki).renew((pki / "admin.crt").read_bytes())
        replace_certificate(pki / "admin.crt", renewed, [data_dir.kubeconfig("admin")])
        (pki / "apiserver.crt").write_bytes(renewed)  # it does not match the key, so the server keeps its own
        assert reloader.current is context
        await transport.request(HttpRequest("GET", "/"))
        await transport.close()
    assert serials == [*expected, load(pki / "admin.crt").serial_number]


def test_files_that_stay_unusable_are_logged_once(tmp_path, monkeypatch, caplog):
    monkeypatch.setattr(certificates, "RELOAD_SECONDS", 0)
    path = tmp_path / "number"
    path.write_text("1")
    reloader = Reloader(lambda: [path], lambda: int(path.read_text()))
    certificates.write_private(path, b"damaged")
    assert [reloader.current for _ in range(4)] == [1] * 4
    assert caplog.text.count(f"cannot reload {path}") == 1
    certificates.write_private(path, b"2")
    assert reloader.current == 2
