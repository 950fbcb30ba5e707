"""One rotation of a running cluster. `tests/apps/test_ca_rotation.py` has several machines and steady traffic."""

import base64
import os
import ssl

import pytest

from tests.support.cluster import Cluster
from windlass.auth.pki import CertificateAuthority, signing_request
from windlass.cli.local.api import admin_context, fetch
from windlass.cli.local.datadir import DataDir
from windlass.testing.ports import free_port
from windlass_auth.authenticators.bootstrap_tokens import new_token, token_secret

ACCOUNT_TOKEN = {
    "apiVersion": "v1",
    "kind": "Secret",
    "metadata": {"name": "script", "annotations": {"kubernetes.io/service-account.name": "default"}},
    "type": "kubernetes.io/service-account-token",
}


@pytest.fixture
def own_cluster(tmp_path):
    environment = {**os.environ, "HOME": str(tmp_path), "WINDLASS_DATA_DIR": str(tmp_path / "data"), "KUBECONFIG": ""}
    cluster = Cluster(tmp_path / "data", free_port(), environment, runtime="hollow")
    try:
        cluster.up()
        yield cluster
    finally:
        cluster.down("--purge")


def approve_request(cluster, request):
    spec = {
        "request": base64.b64encode(request).decode(),
        "signerName": "kubernetes.io/kube-apiserver-client",
        "usages": ["client auth"],
    }
    body = {"apiVersion": "certificates.k8s.io/v1", "kind": "CertificateSigningRequest", "metadata": {"name": "ann"}}
    stored = cluster.request("POST", cluster.api.path("csr"), {**body, "spec": spec})
    stored["status"] = {"conditions": [{"type": "Approved", "status": "True"}]}
    cluster.request("PUT", f"{cluster.api.path('csr', name='ann')}/approval", stored)


@pytest.mark.long
def test_old_credentials_end_and_lead_to_no_new_ones(own_cluster, tmp_path):
    cluster, pki = own_cluster, own_cluster.data_dir / "pki"
    old_admin, bootstrap_token = admin_context(DataDir(cluster.data_dir)), new_token()

    def status_of(path, context=None, token="", **options):
        context = context or ssl.create_default_context(cafile=pki / "ca.crt")
        headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"} if token else {}
        return fetch(f"https://127.0.0.1:{cluster.port}", path, context, headers=headers, timeout=120, **options)[0]

    def stored_token():
        return base64.b64decode(cluster.get("secret", "script").get("data", {}).get("token", "")).decode()

    cluster.wait(lambda: cluster.get("serviceaccounts")["items"])
    cluster.create("default", ACCOUNT_TOKEN)
    cluster.create("kube-system", token_secret(bootstrap_token, None))
    old_token = cluster.wait(stored_token)
    cluster.windlass("kubeconfig", "--merge")

    assert "pass --yes" in cluster.windlass("rotate-ca", "start", check=False).stderr
    assert not (pki / "rotation").exists()
    dependents = cluster.windlass("rotate-ca", "start", "--yes").stdout
    assert all(name in dependents for name in ("default/script", ".kube/config", bootstrap_token[:6]))
    assert "node node1: last step: reissue" in cluster.windlass("rotate-ca", "status", check=False).stdout
    assert (status_of("/api", old_admin), status_of("/api", token=old_token)) == (200, 200)

    (tmp_path / "ann.csr").write_bytes(request := signing_request(tmp_path, "ann"))
    approve_request(cluster, request)
    join = b'{"metadata": {"name": "n2"}, "spec": {"addresses": ["192.0.2.2"], "request": "eA=="}}'
    assert status_of("/apis/windlass.dev/v1/nodejoins", token=bootstrap_token, body=join) == 503
    users_certificate = cluster.windlass("rotate-ca", "sign", str(tmp_path / "ann.csr")).stdout

    assert "deleted the approved signing request ann" in cluster.windlass("rotate-ca", "finish", "--yes").stdout
    del cluster.api
    authority = (pki / "ca.crt").read_text()
    old_admin.load_verify_locations(cadata=authority)  # so that it is the server that rejects the client
    assert status_of("/api", old_admin) == 0
    assert (status_of("/api", token=old_token), status_of("/api", token=bootstrap_token)) == (401, 401)
    assert status_of("/api", token=cluster.wait(stored_token)) == 200
    assert CertificateAuthority(pki).trusts(users_certificate.encode())
    cluster.wait(lambda: cluster.get("configmap", "kube-root-ca.crt")["data"] == {"ca.crt": authority})
    expected = {"client-ca-file": authority, "requestheader-client-ca-file": (pki / "front-proxy/ca.crt").read_text()}
    aggregation = ("configmap", "extension-apiserver-authentication", "-n", "kube-system")
    cluster.wait(lambda: expected.items() <= cluster.get(*aggregation)["data"].items())
    cluster.windlass("restart")  # the store's identity has followed the keys
