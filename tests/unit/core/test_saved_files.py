"""Every file that users write gives the same result however an editor saved it, or an error that names the cause."""

import codecs

import pytest

from windlass.apimachinery.parsing.manifests import parse_manifests
from windlass.apimachinery.parsing.yamlparse import Budget, parse_yaml
from windlass.auth.token_file import read_token_file
from windlass.client.kubeconfig import Kubeconfig
from windlass.config import load_config
from windlass.config.text import decrypted
from windlass.errors import ConfigError, WindlassError
from windlass_cli.toolkit.inputs import read_data
from windlass_hostagent.static.manifest import read_manifest
from windlass_images.building import sources

POD = """\
apiVersion: v1
kind: Pod
metadata: {name: web}
spec:
  containers:
  - name: main
    image: app
    args:
    - |
      echo café
      exit
"""
JSON_POD = """\
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "web"},
\t"spec": {"containers": [{"name": "main", "image": "app", "args": ["café"]}]}}
"""
KUBECONFIG = """\
current-context: c
contexts: [{name: c, context: {cluster: k, user: u, namespace: café}}]
clusters: [{name: k, cluster: {server: "http://localhost:1"}}]
"""
ARGS = ["echo café\nexit\n"]


def args_of(pod):
    return pod["spec"]["containers"][0]["args"]


def manifest_args(path):
    return args_of(parse_manifests(path.read_bytes(), Budget())[0].obj)


def static_pod_args(path):
    return args_of(read_manifest("pod", path.read_bytes(), "node"))


READERS = {
    "manifest": (POD, manifest_args, ARGS),
    "json-manifest": (JSON_POD, manifest_args, ["café"]),
    "request-body": (POD, lambda path: args_of(parse_yaml(path.read_bytes()).value), ARGS),
    "static-pod": (POD, static_pod_args, ARGS),
    "json-static-pod": (JSON_POD, static_pod_args, ["café"]),
    "configuration": ('[plugins]\nblocked = ["café"]\n', lambda path: load_config(path).plugins.blocked, ("café",)),
    "tokens": ("s3cret,café,1\n", lambda path: read_token_file(path)["s3cret"].name, "café"),
    "env-file": (
        "A=café\nB=\n",
        lambda path: read_data([], [], [str(path)], decrypted),
        {"A": "café".encode(), "B": b""},
    ),
    "requirements": ("café\n", sources.read_text, "café\n"),
    "kubeconfig": (KUBECONFIG, lambda path: Kubeconfig([path]).namespace, "café"),
}
SAVED = {
    "plain": str.encode,
    "bom": lambda text: text.encode("utf-8-sig"),
    "crlf": lambda text: text.replace("\n", "\r\n").encode(),
    "cr": lambda text: text.replace("\n", "\r").encode(),
    "powershell": lambda text: codecs.BOM_UTF16_LE + text.replace("\n", "\r\n").encode("utf-16-le"),
    "utf-16-be": lambda text: codecs.BOM_UTF16_BE + text.encode("utf-16-be"),
    "utf-16-without-bom": lambda text: text.encode("utf-16-le"),
    "utf-32": lambda text: text.encode("utf-32"),
    "dos-end-of-file": lambda text: text.encode() + b"\x1a",
}


@pytest.mark.parametrize("reader", READERS)
def test_encodings_and_line_endings_do_not_change_the_result(tmp_path, reader):
    text, read, expected = READERS[reader]
    for name, save in SAVED.items():
        (tmp_path / name).write_bytes(save(text))
        assert read(tmp_path / name) == expected, name


@pytest.mark.parametrize("reader", READERS)
def test_a_legacy_encoding_is_rejected_with_its_line(tmp_path, reader):
    text, read, _ = READERS[reader]
    (tmp_path / "file").write_bytes(text.encode("cp1252"))
    line = text[: text.index("é")].count("\n") + 1
    with pytest.raises(WindlassError, match=f"line {line}: byte 0xe9 is not valid UTF-8; save the file as UTF-8"):
        read(tmp_path / "file")


@pytest.mark.parametrize("reader", ["manifest", "request-body", "static-pod", "kubeconfig"])
@pytest.mark.parametrize("layout", ["{}---\n", "---\n# header\n---\n{}---\n\n---\n", "%YAML 1.2\n---\n{}...\n"])
def test_empty_yaml_documents_are_ignored(tmp_path, reader, layout):
    text, read, expected = READERS[reader]
    (tmp_path / "file").write_text(layout.format(text))
    assert read(tmp_path / "file") == expected


def tokens(tmp_path, text):
    (tmp_path / "tokens").write_text(text)
    return {
        token: (user.name, user.uid, user.groups[:-1]) for token, user in read_token_file(tmp_path / "tokens").items()
    }


@pytest.mark.parametrize(
    "text",
    [
        's3cret, ann, 7, "dev, ops"',
        '  s3cret\t,\t"ann" ,7 , "dev,ops,"  \n\n',
        '"s3cret","ann","7","dev,ops",,\n,,,,,\n',
        'Token,User,UID,Groups\ns3cret,ann,7,"dev,ops"',
        '  # an "unclosed quote\ns3cret,ann,7,"dev,ops"',
    ],
)
def test_token_files_as_people_type_them(tmp_path, text):
    assert tokens(tmp_path, text) == {"s3cret": ("ann", "7", ("dev", "ops"))}


@pytest.mark.parametrize(
    ("line", "cause"),
    [
        ("s3cret;ann;7", "separated by commas"),
        ("s3cret\tann\t7\ta,b,c", "separated by commas"),
        ('s3cret,ann,7,"dev', "unexpected end of data"),
        ("s3cret,ann,7,\u201cdev,ops\u201d", "typographic quotes"),
        ("s3cret,,7", "must not be empty"),
    ],
)
def test_a_bad_token_line_is_named_but_not_quoted(tmp_path, line, cause):
    with pytest.raises(ConfigError, match=f"line 2: .*{cause}") as caught:
        tokens(tmp_path, f"# tokens\n{line}\nother,bob,8\n")
    assert "s3cret" not in str(caught.value)


@pytest.mark.parametrize(
    ("server", "token"), [("https://192.0.2.1", "abc"), ("http://192.0.2.1", ""), ("http://127.0.0.1:8001", "abc")]
)
def test_a_token_leaves_the_machine_only_with_tls(tmp_path, server, token):
    (tmp_path / "config").write_text(
        f"clusters: [{{name: c, cluster: {{server: '{server}'}}}}]\n"
        "users: [{name: u, user: {token: abc}}]\n"
        "contexts: [{context: {cluster: c, user: u}}]"
    )
    assert Kubeconfig([tmp_path / "config"]).token == token


def test_a_context_without_a_name_is_the_current_one(tmp_path):
    clusters = "clusters: [{name: near, cluster: {server: 'localhost:8001'}}]"
    (tmp_path / "config").write_text(f"{clusters}\ncontexts: [{{context: {{cluster: near}}}}]")
    assert Kubeconfig([tmp_path / "config"]).server == "http://localhost:8001"


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ("", "current-context is not set"),
        ("clusters: {a: b}", "clusters must be a list"),
        ("users: [admin]", "users must be a list"),
    ],
)
def test_a_malformed_kubeconfig_is_explained(tmp_path, text, cause):
    (tmp_path / "config").write_text(text)
    with pytest.raises(ConfigError, match=cause):
        Kubeconfig([tmp_path / "config"])


@pytest.mark.parametrize("separator", ["", "---\n"])
def test_a_static_pod_file_with_two_pods_is_rejected(separator):
    with pytest.raises(ConfigError, match="exactly one v1 Pod"):
        read_manifest("pods.yaml", f"{POD}{separator}{POD}".encode(), "node")
