"""Commands decrypt what sops has encrypted, and the manifests endpoint rejects it."""

import base64
import json
from pathlib import Path

import pytest
import yaml

from tests.support import fake_sops
from tests.support.fake_sops import binary_file, enc, env_file, ini_file, json_file, yaml_file
from windlass.client.manifests import apply_manifests
from windlass.config.text import decrypted, may_have_ciphertext
from windlass.errors import BadRequestError, ConfigError

KEPT = {"windlass.dev/keep-encrypted": "true"}
PLAIN = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: plain}\n"


@pytest.fixture(autouse=True)
def sops(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return fake_sops.install(tmp_path / "bin", monkeypatch)


def secret(name="db", password="swordfish"):
    return f"apiVersion: v1\nkind: Secret\nmetadata:\n  name: {name}\nstringData:\n  password: {enc(password)}\n"


def with_data(kind="Secret", annotations=None, **values):
    data = {key: base64.encodebytes(value.encode()).decode() for key, value in values.items()}
    metadata = {"name": "db", "annotations": annotations or {}}
    return yaml.safe_dump({"apiVersion": "v1", "kind": kind, "metadata": metadata, "data": data})


def values_of(obj):
    return {key: base64.b64decode(value).decode() for key, value in obj["data"].items()}


def printed(user, line):
    return list(yaml.safe_load_all(user.ok(line)))


@pytest.mark.parametrize(
    ("name", "text", "expected"),
    [
        (".env.production", env_file(A="b"), b"A=b\n"),
        ("a", ini_file(f"[s]\na = {enc('b')}\n"), b"[s]\na = b\n"),
        ("a", yaml_file(f"a: {enc('b')}\n"), b"a: b\n"),
        ("a", json_file({"a": enc("b")}), b'{"a": "b"}'),
        ("a.json", json_file({"data": enc("b")}), b'{"data": "b"}'),
        ("a.key", binary_file(b"\xff\0\r\n"), b"\xff\0\r\n"),
    ],
    ids=["dotenv", "ini", "yaml", "json", "json with data", "binary"],
)
def test_the_content_determines_the_format_however_the_file_was_saved(name, text, expected):
    assert decrypted(name, text.encode()) == expected
    assert decrypted(name, text.replace("\n", "\r\n").encode("utf-16")) == expected


@pytest.mark.parametrize("text", [f"# OLD={enc('a')}\nA=b\r\n", "ENC[AES256_GCM,...]", f"\0\0\0\0\0{env_file(A='b')}"])
def test_other_files_are_left_as_they_are(sops, text):
    sops.unlink()
    assert decrypted("a", text.encode()) == text.encode()


@pytest.mark.parametrize("text", [f"A={enc('b')}", json.dumps([enc("b")]), json.dumps({"a": enc("b")})])
def test_ciphertext_without_metadata_is_rejected(text):
    with pytest.raises(ConfigError, match=r"^a: .* metadata is missing"):
        decrypted("a", text.encode())


@pytest.mark.parametrize("prefix", ["", "a", "ab"])
def test_ciphertext_is_noticed_in_wrapped_base64(prefix):
    assert may_have_ciphertext(base64.encodebytes(f"{' ' * 48}{prefix}{enc('b')}".encode()))


@pytest.mark.long
def test_a_directory_is_applied_and_then_found_and_deleted_without_a_key(user, monkeypatch):
    Path(".sops.yaml").write_text("creation_rules: []\n")
    joined = [
        yaml_file(secret("a", "one"), secret("b", "two")),
        PLAIN,
        yaml_file("# empty\n", secret("c", "three"), ""),
    ]
    Path("all.yaml").write_text("---\n".join(joined))
    Path("d.json").write_text(json_file(yaml.safe_load(secret("d", "four"))))
    user.ok("apply -f .")
    assert [values_of(user.get("secrets", name))["password"] for name in "abcd"] == ["one", "two", "three", "four"]
    assert user.ok("diff -f .") == ""
    monkeypatch.delenv("SOPS_AGE_KEY")
    assert len(user.ok("get -f . -o name").split()) == 5
    assert user.ok("delete -f .").count("deleted") == 5


def test_an_encrypted_name_is_decrypted_for_a_deletion(user):
    Path("a.yaml").write_text(yaml_file(secret(enc("db"))))
    assert user.ok("apply -f a.yaml") == "secret/db created\n"
    assert user.ok("delete -f a.yaml") == "secret/db deleted\n"


def test_a_deletion_reports_an_encrypted_object_without_a_name(user):
    Path("a.yaml").write_text(yaml_file(f"apiVersion: v1\nkind: Secret\ntype: {enc('a')}\n"))
    assert "metadata.name is required" in user("delete -f a.yaml").err


@pytest.mark.parametrize(
    ("fault", "cause"),
    [("program", "`sops` is not on the PATH"), ("key", "Failed to get the data key"), ("edit", "was changed after")],
)
def test_a_failure_names_the_file_and_the_cause(user, sops, monkeypatch, fault, cause):
    text = yaml_file(secret())
    Path("a.yaml").write_text(PLAIN)
    Path("b.yaml").write_text(text.replace(enc("swordfish"), enc("other")) if fault == "edit" else text)
    if fault == "program":
        sops.unlink()
    if fault == "key":
        monkeypatch.delenv("SOPS_AGE_KEY")
    done = user("apply -f .")
    assert (done.code, done.out) == (1, "")
    assert "b.yaml: encrypted with sops" in done.err
    assert cause in done.err


@pytest.mark.parametrize("text", [secret(), with_data(password=binary_file("a"))], ids=["copied", "base64"])
def test_ciphertext_in_a_plain_manifest_is_rejected(user, text):
    Path("a.yaml").write_text(text)
    done = user("apply -f a.yaml --print")
    assert (done.code, done.out) == (1, "")
    assert "ata.password: the value is encrypted with sops" in done.err


def test_what_is_meant_to_stay_encrypted_does(user):
    operators = yaml_file(secret().replace("kind: Secret", "kind: SopsSecret"))
    Path("a.yaml").write_text(operators)
    assert printed(user, "apply -f a.yaml --print") == [yaml.safe_load(operators)]
    Path("file").write_text(env_file(A="b"))
    Path("a.yaml").write_text(user.ok("create configmap app --from-file file --keep-encrypted --dry-run -o yaml"))
    user.ok("apply -f a.yaml")
    assert user.get("configmaps", "app")["data"] == {"file": env_file(A="b")}


@pytest.fixture
def built(sops):
    """The file that a fake Kustomize prints."""
    program = sops.with_name("kustomize")
    program.write_text("#!/bin/sh\nexec /bin/cat built\n")
    program.chmod(0o755)
    return Path("built")


def test_kustomize_may_reorder_resources_and_generate_secrets(user, built):
    first, second = yaml_file(secret("a", "one"), secret("b", "two")).split("---\n")
    lines = dict(line.split("=", 1) for line in env_file(Z="x=y", A="b").splitlines())
    generated = with_data(**lines, literal="plain", file=binary_file("whole"))
    kept = with_data(annotations=KEPT, file=binary_file("whole"))
    built.write_text(f"{second}---\n{generated}---\n{kept}---\n{first}")
    two, generated, unchanged, one = printed(user, "apply -k . --print")
    assert (one["stringData"], two["stringData"]) == ({"password": "one"}, {"password": "two"})
    assert values_of(generated) == {"A": "b", "Z": "x=y", "literal": "plain", "file": "whole"}
    assert unchanged == yaml.safe_load(kept)


def test_no_generated_config_map_gets_the_plaintext(user, built):
    built.write_text(with_data("ConfigMap", file=binary_file("whole")))
    done = user("apply -k . --print")
    assert (done.code, done.out) == (1, "")
    assert "keep-encrypted" in done.err


def test_create_decrypts_into_a_secret_but_not_into_a_config_map(user):
    Path("env").write_text(env_file(A="b"))
    Path("key").write_text(binary_file("c"))
    (created,) = printed(user, "create secret generic db --from-env-file env --from-file key --dry-run -o yaml")
    assert values_of(created) == {"A": "b", "key": "c"}
    for option in ("--from-env-file env", "--from-file key"):
        assert "create a Secret, or add --keep-encrypted" in user(f"create configmap db {option}").err


COMPOSE = """\
name: shop
services:
  web:
    image: web:1
    environment: {A: "${A}"}
    env_file: web.env
    secrets: [key]
    volumes: ["./web.env:/app.env:ro"]
secrets:
  key: {file: key}
"""


@pytest.mark.long
def test_compose_decrypts_all_but_bind_mounts(user):
    Path("compose.yaml").write_text(yaml_file(COMPOSE.replace("web:1", enc("web:1"))))
    Path(".env").write_text(env_file(A="one"))
    Path("web.env").write_text(env_file(B="two"))
    Path("key").write_text(binary_file("three"))
    secrets = [values_of(obj) for obj in printed(user, "apply -f . --print") if obj["kind"] == "Secret"]
    assert secrets == [{"A": "one", "B": "two"}, {"copy-0": env_file(B="two")}, {"file-0": "three"}]


def test_ciphertext_from_a_variable_is_rejected(user, monkeypatch):
    Path("compose.yaml").write_text("name: shop\nservices: {web: {image: a, environment: [PASSWORD]}}")
    monkeypatch.setenv("PASSWORD", enc("a"))
    assert "data.PASSWORD: the value is encrypted with sops" in user("apply -f . --print").err


@pytest.mark.parametrize(
    "text",
    [
        yaml_file(secret()),
        yaml_file(secret().replace("v1", enc("v1"), 1)),
        json_file(yaml.safe_load(secret())),
        with_data(password=enc("a")),
        binary_file(secret()),
        yaml_file(f"services:\n  web:\n    image: {enc('a')}\n"),
        ini_file(f"[s]\na = {enc('b')}\n"),
        f"{PLAIN}---\n{enc('a')}\n",
    ],
    ids=["some fields", "all fields", "json", "base64", "binary", "compose", "not yaml", "not an object"],
)
def test_the_endpoint_rejects_ciphertext_and_changes_nothing(user, text):
    async def submit(client):
        await apply_manifests(client, {"a.yaml": PLAIN.encode(), "b.yaml": text.encode()}, namespace=user.namespace)

    with pytest.raises(BadRequestError, match=r"^b\.yaml: .*encrypted with sops.*`windlass apply -f FILE`"):
        user.cluster.run(submit)
    assert user("get configmap plain").code == 1
