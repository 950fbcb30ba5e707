"""Only a machine with the CA's key joins at an address that `--tls-san` lists."""

import pytest

from windlass.apimachinery.names import API_SERVER_USER
from windlass.auth.pki import CertificateAuthority
from windlass.cli.local.datadir import DataDir
from windlass_api.certificates.api_hosts import RESERVED
from windlass_cluster.joining import bootstrap


@pytest.mark.parametrize(
    ("rejection", "has_key", "is_retried"),
    [(RESERVED, True, True), (RESERVED, False, False), ("Unauthorized", True, False)],
)
def test_a_control_plane_repeats_its_join_as_an_api_server(tmp_path, monkeypatch, rejection, has_key, is_retried):
    data_dir = DataDir(tmp_path)
    authority = CertificateAuthority(data_dir.pki)
    if not has_key:
        (data_dir.pki / "ca.key").unlink()
    responses = iter([(422, rejection.encode()), (201, b'{"status": {}}')])
    monkeypatch.setattr(bootstrap, "fetch", lambda *_, **__: next(responses))
    joining = bootstrap.Joining("https://127.0.0.1:1", "token", "hash")
    if is_retried:
        assert joining._send_join({}, authority.certificate_path.read_bytes(), data_dir) == {"status": {}}
        assert authority.read_own((data_dir.pki / "apiserver-kubelet-client.crt").read_bytes())[0] == API_SERVER_USER
    else:
        with pytest.raises(bootstrap.JoinError, match="rejected the request"):
            joining._send_join({}, authority.certificate_path.read_bytes(), data_dir)


def test_a_join_names_the_plugin_that_the_server_lacks(tmp_path, monkeypatch):
    data_dir = DataDir(tmp_path)
    authority = CertificateAuthority(data_dir.pki).certificate_path.read_bytes()
    monkeypatch.setattr(bootstrap, "fetch", lambda *_, **__: (404, b""))
    with pytest.raises(bootstrap.JoinError, match="windlass-api-joins"):
        bootstrap.Joining("https://127.0.0.1:1", "token", "hash")._send_join({}, authority, data_dir)
