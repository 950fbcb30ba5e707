"""Who may open a stream or use the node proxy, and what the API does with their requests."""

import hashlib
import json
import os
import socket
import ssl

import pytest

PATIENCE = 60
PODS = "/api/v1/namespaces/default/pods"
pytestmark = pytest.mark.kubectl


STREAMS = (
    f"{PODS}/web/exec?command=id&stdout=1&container=main",
    f"{PODS}/web/attach?stdout=1",
    f"{PODS}/web/portforward",
)
UPGRADE = {
    "Connection": "Upgrade",
    "Upgrade": "websocket",
    "Sec-WebSocket-Version": "13",
    "Sec-WebSocket-Key": "dGhlIHNhbXBsZSBub25jZQ==",
    "Sec-WebSocket-Protocol": "v5.channel.k8s.io",
}
SPDY = {"Connection": "Upgrade", "Upgrade": "SPDY/3.1", "X-Stream-Protocol-Version": "v4.channel.k8s.io"}


class TestWhoMay:
    @pytest.mark.parametrize("path", STREAMS)
    def test_anonymous_and_unauthorized_users_are_rejected(self, api, agent, path):
        """Over WebSocket, POST and SPDY alike, with a Status as the handshake's answer."""
        api.issue("eve", "eve", ())
        for user, code in (("", 401), ("eve", 403)):
            assert api.request("GET", path, user=user, headers=UPGRADE).expect(code)["kind"] == "Status"
            assert api.request("POST", path, user=user, headers=SPDY).expect(code)
            assert api.request("POST", path, user=user).expect(code)

    def test_spdy_needs_a_known_version_and_a_streaming_path(self, api, agent):
        unknown = {**SPDY, "X-Stream-Protocol-Version": "v9.x"}
        assert "v4.channel.k8s.io" in api.request("POST", STREAMS[0], headers=unknown).expect(403)["message"]
        assert "Upgrade request required" in api.request("POST", STREAMS[0]).expect(400)["message"]
        for path in (PODS, f"{PODS}?watch=1", "/api/v1/nodes/one/proxy/pods"):
            assert "SPDY is served only" in api.request("GET", path, headers=SPDY).expect(400)["message"]

    def test_unknown_subprotocols_are_rejected(self, api, agent):
        said = api.request("GET", STREAMS[0], headers={**UPGRADE, "Sec-WebSocket-Protocol": "v9.x"}).expect(400)
        assert "v9.x" in said["message"]

    @pytest.mark.parametrize(
        "path",
        ["/exec/default/web/main?command=id&stdout=1", "/attach/default/web/main?stdout=1", "/portForward/default/web"],
    )
    def test_the_agent_rejects_other_clients(self, api, agent, path):
        """No certificate 401, a node's 403; the URL's names are labels and never paths."""
        for user, code in (("", 401), ("node-one", 403), ("apiserver-kubelet-client", 101)):
            context = ssl.create_default_context(cafile=api.data_dir.pki / "ca.crt")
            if user:
                context.load_cert_chain(api.data_dir.pki / f"{user}.crt", api.data_dir.pki / f"{user}.key")
            protocol = "SPDY/3.1+portforward.k8s.io" if "portForward" in path else "v5.channel.k8s.io"
            head = api.head("GET", path, {"Host": "agent", **UPGRADE, "Sec-WebSocket-Protocol": protocol})
            plain = socket.create_connection(("127.0.0.1", agent.port), timeout=PATIENCE)
            with context.wrap_socket(plain, server_hostname="127.0.0.1") as connection:
                connection.sendall(head)
                assert int(connection.recv(4096).split()[1]) == code, user

    def test_a_token_as_a_subprotocol_is_no_subprotocol(self, api, agent):
        protocols = "base64url.bearer.authorization.k8s.io.bm90LWEtdG9rZW4, v5.channel.k8s.io"
        headers = {**UPGRADE, "Sec-WebSocket-Protocol": protocols}
        assert api.request("GET", STREAMS[0], user="", headers=headers).status == 401


class TestNodeProxy:
    def test_the_agent_through_the_api(self, api, agent):
        base = "/api/v1/nodes/one/proxy"
        assert api.request("GET", f"{base}/pods").expect(200)["kind"] == "PodList"
        assert api.request("GET", f"{base}/healthz").body == b"ok"
        assert api.request("GET", f"{base}/none").status == 404
        assert api.request("GET", base).status == 301
        assert (
            "is not the port of its host agent"
            in api.request("GET", "/api/v1/nodes/one:2181/proxy/").expect(400)["message"]
        )

    def test_a_large_upload_goes_through_without_staying(self, api, agent):
        """What `windlass images import` sends: far beyond the bound of a body, chunked, and nothing of it is kept here."""
        chunk, count = os.urandom(1 << 20), 200
        before, hashed = api.rss_kib(), hashlib.sha256()
        fields = {"Host": "api", "Transfer-Encoding": "chunked", "Connection": "close"}
        with api.connect() as connection:
            connection.sendall(api.head("POST", "/api/v1/nodes/one/proxy/images/import", fields))
            for _ in range(count):
                connection.sendall(b"100000\r\n" + chunk + b"\r\n")
                hashed.update(chunk)
            connection.sendall(b"0\r\n\r\n")
            answer = api.read_answer(connection)
        assert answer.status == 200, answer.body
        assert hashed.hexdigest() in answer.body.decode()
        assert api.rss_kib() - before < 60 * 1024

    def test_a_loopback_pod_is_no_target(self, api, agent):
        assert api.request("GET", f"{PODS}/web:2181/proxy/").expect(400)["message"] == "address not allowed"

    def test_proxying_requires_permission(self, api, agent):
        api.issue("eve", "eve", ())
        assert api.request("GET", "/api/v1/nodes/one/proxy/pods", user="eve").expect(403)
        assert api.request("POST", "/api/v1/nodes/one/proxy/images/import", b"x", user="").expect(401)


def test_hostile_text_reaches_no_terminal(api, agent, kubectl):
    """ESC, CR, NUL, bidi and newlines in a pod's status and annotations; our own log keeps to one record per line."""
    hostile = "\x1b[31mred\rback\u202eflip\nPOD  forged  line"
    body = {"metadata": {"annotations": {"note": hostile}}, "status": {"phase": "Running", "reason": hostile}}
    api.patch(f"{PODS}/web/status", body).expect(200)
    try:
        table = kubectl("get", "pods", "web", "--no-headers").stdout
        assert b"\x1b" not in table
        assert len(table.splitlines()) == 1, table
        described = kubectl("describe", "pod", "web").stdout
        assert b"\x1b" not in described
        forged = f"{PODS}/web/exec?command=%0A%7B%22forged%22%3A1%7D&stdout=1&container=none%0A%1B"
        assert api.request("POST", forged).status in (400, 404)
        for line in api.log_file.read_text().splitlines():
            assert line.startswith("{"), line
            assert "\x1b" not in line
    finally:
        api.patch(f"{PODS}/web/status", {"status": {"reason": None}}).expect(200)


def test_debug_adds_an_ephemeral_container(api, agent, kubectl):
    """What kubectl debug sends is a strategic merge patch of `pods/ephemeralcontainers`."""
    done = kubectl("debug", "web", "--image=busybox:local", "--target=main", "--container=dbg", "--", "true")
    assert done.returncode == 0
    spec = api.request("GET", f"{PODS}/web/ephemeralcontainers").expect(200)["spec"]
    assert [(c["name"], c["targetContainerName"]) for c in spec["ephemeralContainers"]] == [("dbg", "main")]
    assert json.loads(kubectl("get", "--raw", "/api/v1").stdout)["kind"] == "APIResourceList"
