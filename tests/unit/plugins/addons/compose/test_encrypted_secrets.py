"""Secrets and configs from files that sops has encrypted."""

import base64

import pytest

from tests.support import fake_sops
from tests.support.compose import model_of, of_kind
from windlass_compose.local_files import LocalFiles
from windlass_compose.translation import translate
from windlass_compose.translation.inputs import Facts, TranslationError


@pytest.fixture
def on_node(tmp_path, monkeypatch):
    """Translate a service with one secret on a node, where a plain file would be mounted from the disk."""
    fake_sops.install(tmp_path / "bin", monkeypatch)
    (tmp_path / "keys").mkdir()
    (tmp_path / "keys/db").write_text(fake_sops.binary_file(b"\xffkey"))

    def run(file):
        service = {"image": "a", "secrets": ["db"]}
        model = model_of({"services": {"web": service}, "secrets": {"db": {"file": file}}}, tmp_path)
        return translate(model, local=LocalFiles(tmp_path, {}), facts=Facts(node="node1"))

    return run


def test_the_plaintext_is_mounted_from_a_secret(on_node):
    translation = on_node("keys/db")
    ((name, secret),) = of_kind(translation, "Secret").items()
    (volume,) = of_kind(translation, "Deployment")["web"]["spec"]["template"]["spec"]["volumes"]
    assert volume["secret"]["secretName"] == name
    assert base64.b64decode(secret["data"]["file-0"]) == b"\xffkey"


def test_what_cannot_be_decrypted_is_rejected(on_node, monkeypatch):
    with pytest.raises(TranslationError, match="keys is a directory with files that sops has encrypted"):
        on_node("keys")
    monkeypatch.delenv("SOPS_AGE_KEY")
    with pytest.raises(TranslationError, match=r"secrets\.db\.file: .*keys/db: encrypted with sops.*data key"):
        on_node("keys/db")
