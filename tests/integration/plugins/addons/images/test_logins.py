"""Registry clients log in with an API token as their password."""

import base64
import http.client
import json
import os
import re
import ssl
import subprocess

import pytest

from tests.support.command_line import run_windlass
from tests.support.containerd import running_containerd
from tests.support.features import POLICY
from tests.support.saved_images import Saved, docker_archive, entry, layer
from tests.support.waiting import wait_until
from windlass import ConfigError, ForbiddenError, NotFoundError
from windlass.apis.resources import SERVICEACCOUNTS
from windlass.client import HttpRequest
from windlass.client.kubeconfig import Kubeconfig
from windlass.testing.cluster import ClusterOptions, InProcessCluster
from windlass.testing.dockerd import PrivateDockerd
from windlass_images import login
from windlass_images.local_docker import DockerError

FAKE_DOCKER = """#!/bin/sh
[ "$1" = info ] && { echo "$DAEMON"; exit; }
echo "$@" > "$HOME/arguments"; cat > "$HOME/password"
[ -z "$FAILURE" ] || { echo "$FAILURE" >&2; exit 1; }
"""


class Registry:
    def __init__(self, cluster, audit_log):
        self.cluster, self.audit_log = cluster, audit_log
        self.host = cluster.server.removeprefix("https://")
        self.authority = Kubeconfig([cluster.kubeconfig]).authority

    def request(self, method, path, authorization="", **headers):
        connection = http.client.HTTPSConnection(self.host, context=ssl.create_default_context(cadata=self.authority))
        try:
            connection.request(
                method, path, None, headers | ({"Authorization": authorization} if authorization else {})
            )
            response = connection.getresponse()
            response.body = response.read()
            return response
        finally:
            connection.close()

    def member(self, namespace, role):
        """Return the token of a ServiceAccount that has a role in a namespace, which is created if necessary."""
        metadata = {"name": role, "namespace": namespace}
        binding = {
            "roleRef": {"kind": "ClusterRole", "name": role},
            "subjects": [{"kind": "ServiceAccount", **metadata}],
        }
        self.cluster.apply(
            {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}},
            {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata},
            {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "RoleBinding", "metadata": metadata, **binding},
        )
        body = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": {}}
        issued = self.cluster.run(
            lambda api: api.create(SERVICEACCOUNTS, body, namespace, name=role, subresource="token")
        )
        self.wait_for_access(namespace, issued["status"]["token"])
        return issued["status"]["token"]

    def wait_for_access(self, namespace, token):
        wait_until(lambda: self.request("GET", f"/v2/{namespace}/web/tags/list", f"Bearer {token}").status == 200)


def basic(password, user="anyone"):
    return f"Basic {base64.b64encode(f'{user}:{password}'.encode()).decode()}"


@pytest.fixture(scope="module")
def registry(tmp_path_factory):
    folder = tmp_path_factory.mktemp("audit")
    (folder / "policy.yaml").write_text(POLICY)
    audit = {"path": str(folder / "audit.log"), "policy": str(folder / "policy.yaml")}
    config = {"windlass-images": {"reserve_bytes": 0}, "windlass-audit": audit}
    options = ClusterOptions(nodes=0, controllers=[], scheduler=False, config=config)
    with InProcessCluster(tmp_path_factory.mktemp("cluster"), options) as cluster:
        yield Registry(cluster, folder / "audit.log")


@pytest.fixture
def log_in(registry, tmp_path, monkeypatch):
    """Run the command as the administrator, or with the given settings of a kubeconfig's user."""
    monkeypatch.setattr(login, "SYSTEM_CERTIFICATES", tmp_path / "etc")
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("XDG_CONFIG_HOME", raising=False)

    def run(*arguments, **user):
        kubeconfig = registry.cluster.kubeconfig
        if user:
            authority = base64.b64encode(registry.authority.encode()).decode()
            cluster = {"server": registry.cluster.server, "certificate-authority-data": authority}
            parts = {"cluster": cluster, "user": user, "context": {"cluster": "one", "user": "one"}}
            content = {f"{key}s": [{"name": "one", key: value}] for key, value in parts.items()}
            kubeconfig = tmp_path / "kubeconfig"
            kubeconfig.write_text(json.dumps(content | {"current-context": "one"}))
        return run_windlass(["images", "login", *arguments, f"--kubeconfig={kubeconfig}"], raises=True)

    return run


@pytest.fixture
def password(tmp_path, monkeypatch):
    """Replace `docker`, and return a function that reads the password that it was given."""
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin/docker").write_text(FAKE_DOCKER)
    (tmp_path / "bin/docker").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path / 'bin'}{os.pathsep}{os.environ['PATH']}")
    return (tmp_path / "password").read_text


def test_the_challenge_leads_to_a_token(registry):
    token, realm = registry.member("challenge", "edit"), f"https://{registry.host}/v2/_token"
    for path in ("/v2/", "/v2/_token", "/v2/challenge/web/manifests/1"):
        for authorization in ("", basic("wrong"), basic("pässword"), "Basic !x", "Basic", f"Digest {basic(token)[6:]}"):
            denied = registry.request("GET", path, authorization)
            assert (denied.status, json.loads(denied.body)["errors"][0]["code"]) == (401, "UNAUTHORIZED")
            assert denied.headers.get_all("WWW-Authenticate") == [f'Bearer realm="{realm}",service="windlass"']
    issued = registry.request("GET", "/v2/_token?scope=repository:challenge/web:pull", basic(token))
    assert (json.loads(issued.body), issued.headers["Cache-Control"]) == ({"token": token}, "no-store")
    with_certificate = registry.cluster.run(lambda api: api.transport.request(HttpRequest("GET", "/v2/_token")))
    assert (with_certificate.status, b"as the password" in with_certificate.body) == (400, True)


@pytest.mark.parametrize("agent", ["buildkit/v0.22", "containerd/1.6"])
def test_buildkit_is_not_sent_to_the_token_endpoint(registry, agent):
    denied = registry.request("GET", "/v2/", **{"User-Agent": agent})
    assert denied.headers.get_all("WWW-Authenticate") == ['Basic realm="windlass"']


def test_a_password_is_the_same_user_and_works_only_in_the_registry(registry):
    token = registry.member("basic", "edit")
    assert registry.request("POST", "/v2/basic/web/blobs/uploads/", basic(token, "admin")).status == 202
    forbidden = registry.request("POST", "/v2/default/web/blobs/uploads/", basic(token))
    assert (forbidden.status, forbidden.headers["WWW-Authenticate"]) == (403, None)
    for path in ("/api/v1/namespaces/basic/pods", "/v2x", "/openapi/v2", "/"):
        denied = registry.request("GET", path, basic(token))
        assert (denied.status, denied.headers["WWW-Authenticate"], b"errors" in denied.body) == (401, "Bearer", False)
    audit_id = registry.request("GET", "/v2/_token", basic(token, "admin")).headers["Audit-Id"]
    event = wait_until(lambda: re.search(f".*{audit_id}.*\n", registry.audit_log.read_text()))
    assert json.loads(event[0])["user"]["username"] == "system:serviceaccount:basic:edit"
    assert token not in registry.audit_log.read_text()


def test_an_administrator_stores_a_token_that_only_pushes(registry, log_in, password, tmp_path):
    result = log_in("--ttl=1h")
    assert re.search(r"the token expires at \d{4}-\d\d-\d\d \d\d:\d\d UTC", result.stdout)
    assert f"push to {registry.host}/default/NAME:TAG" in result.stdout
    assert not result.stderr
    assert (tmp_path / "arguments").read_text() == f"login --username windlass --password-stdin {registry.host}\n"
    claims = json.loads(base64.urlsafe_b64decode(password().split(".")[1] + "=="))
    assert claims["exp"] - claims["iat"] == 3600
    registry.wait_for_access("default", password())
    for method, path, status in (
        ("POST", "/v2/default/web/blobs/uploads/", 202),
        ("POST", "/v2/kube-system/web/blobs/uploads/", 403),
        ("DELETE", "/v2/default/web/manifests/1", 403),
        ("GET", "/api/v1/namespaces/default/secrets", 403),
    ):
        assert registry.request(method, path, f"Bearer {password()}").status == status


def test_a_tenant_stores_its_own_token_only_if_it_must(registry, log_in, password):
    editor = registry.member("tenant", "edit")
    assert "Docker has stored your own token" in log_in("-n", "tenant", token=editor).stderr
    assert password() == editor
    version = "client.authentication.k8s.io/v1"
    credential = json.dumps({"apiVersion": version, "kind": "ExecCredential", "status": {"token": editor}})
    plugin = {"apiVersion": version, "command": "echo", "args": [credential], "interactiveMode": "Never"}
    assert "your own token" in log_in("-n", "tenant", exec=plugin).stderr
    assert password() == editor
    for token in (registry.member("tenant", "admin"), editor):
        assert not log_in("-n", "tenant", token=token).stderr
        assert password() != token
        registry.wait_for_access("tenant", password())


def test_nothing_is_stored_for_a_user_who_cannot_push(registry, log_in, password):
    with pytest.raises(ForbiddenError, match='cannot create resource "pushedimages/content"'):
        log_in("-n", "viewer", token=registry.member("viewer", "view"))
    with pytest.raises(NotFoundError, match='"absent" not found'):
        log_in("-n", "absent")
    registry.member("certified", "edit")
    pki, user = registry.cluster.kubeconfig.parent / "pki", "system:serviceaccount:certified:edit"
    certificate = {"client-certificate": str(pki / "admin.crt"), "client-key": str(pki / "admin.key"), "as": user}
    with pytest.raises(ConfigError, match="an administrator of the namespace must run"):
        log_in("-n", "certified", **certificate)
    with pytest.raises(FileNotFoundError):
        password()


@pytest.mark.parametrize("token", ["opaque", "a.b.c", "a.e30.c", "a.W10.c"])
def test_a_token_need_not_state_its_expiry(token):
    assert login._expiry(token) == "does not state when it expires"


@pytest.mark.parametrize(
    ("daemon", "directory"),
    [
        ("Debian [name=seccomp]", "etc"),
        ("Debian [name=rootless]", ".config/docker/certs.d"),
        ("Docker Desktop []", ".docker/certs.d"),
    ],
)
@pytest.mark.usefixtures("password")
def test_the_ca_is_written_where_the_daemon_reads_it(registry, log_in, tmp_path, monkeypatch, daemon, directory):
    monkeypatch.setenv("DAEMON", daemon)
    path = tmp_path / directory / registry.host / "windlass-ca.crt"
    assert f"CA to {path}" in log_in().stdout
    assert "wrote" not in log_in().stdout
    path.write_text(f"{login.MARK}the CA of an earlier cluster")
    log_in()
    assert (path.read_text(), path.stat().st_mode & 0o777) == (login.MARK + registry.authority, 0o644)


@pytest.mark.usefixtures("password")
def test_a_ca_that_cannot_be_written_is_explained(registry, log_in, tmp_path, monkeypatch):
    path = tmp_path / "etc" / registry.host / "windlass-ca.crt"
    (tmp_path / "etc").touch()
    assert "logged in" in log_in().stdout, "Docker trusts the server anyway"
    monkeypatch.setenv("FAILURE", "x509: unknown authority")
    with pytest.raises(DockerError, match="x509: unknown authority\nCannot write the CA") as failure:
        log_in()
    (tmp_path / "etc").unlink()
    subprocess.run(["sh", "-c", str(failure.value).partition("\nsudo ")[2]], check=True)
    assert path.read_text() == login.MARK + registry.authority
    path.write_text("the user's own")
    with pytest.raises(DockerError, match="Windlass did not create"):
        log_in()
    assert path.read_text() == "the user's own"


@pytest.mark.long
@pytest.mark.docker
@pytest.mark.containerd
@pytest.mark.skopeo
def test_docker_skopeo_and_ctr_log_in_and_push(registry, log_in, tmp_path, monkeypatch):
    token, remote = registry.member("clients", "edit"), f"{registry.host}/clients/web"
    certificates = tmp_path / "etc" / registry.host

    def archive(tag):
        (tmp_path / tag).write_bytes(docker_archive(Saved([layer(entry(tag))], [f"{remote}:{tag}"])))
        return str(tmp_path / tag)

    with PrivateDockerd.temporary() as dockerd:
        monkeypatch.setenv("DOCKER_HOST", dockerd.endpoint)
        monkeypatch.setenv("DOCKER_CONFIG", str(tmp_path / "config"))
        dockerd.docker("load", "--input", archive("docker"))
        with pytest.raises(RuntimeError, match="windlass images login"):
            dockerd.docker("login", "-u", "me", "-p", "wrong", registry.host)
        log_in("-n", "clients")
        stored = json.loads((tmp_path / "config/config.json").read_text())["auths"][registry.host]["auth"]
        registry.wait_for_access("clients", base64.b64decode(stored).decode().partition(":")[2])
        dockerd.docker("push", f"{remote}:docker")

    def skopeo(*arguments):
        subprocess.run(["skopeo", "--insecure-policy", *arguments], check=True, timeout=120)

    logins = f"--authfile={tmp_path}/auth.json"
    skopeo("login", logins, f"--cert-dir={certificates}", "-u", "me", "-p", token, registry.host)
    options = {"login": logins, "creds": f"--dest-creds=me:{token}", "token": f"--dest-registry-token={token}"}
    monkeypatch.delenv("DOCKER_CONFIG")
    for tag, option in options.items():
        skopeo(
            "copy",
            option,
            f"--dest-cert-dir={certificates}",
            f"docker-archive:{archive(tag)}",
            f"docker://{remote}:{tag}",
        )

    with running_containerd() as containerd:
        containerd.ctr("images", "import", "--no-unpack", archive("ctr"))
        # On a loopback address, ctr would use plain HTTP.
        hosts = f'server = "{registry.cluster.server}"\n[host]\n'
        (certificates / "hosts.toml").write_text(hosts)
        access = ("-u", f"me:{token}", f"--tlscacert={certificates}/windlass-ca.crt", f"--hosts-dir={tmp_path}/etc")
        containerd.ctr("images", "push", *access, f"{remote}:ctr")
        containerd.ctr("content", "fetch", *access, f"{remote}:docker")

    listed = registry.request("GET", "/v2/clients/web/tags/list", basic(token))
    assert json.loads(listed.body)["tags"] == ["creds", "ctr", "docker", "login", "token"]
