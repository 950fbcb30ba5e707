"""Splitting manifest files into objects, with their positions."""

import json
from dataclasses import replace

import pytest

from tests.support.yaml_forms import FILES, SCALARS
from windlass.apimachinery.parsing.manifests import parse_manifests
from windlass.apimachinery.parsing.scalars import dump_yaml
from windlass.apimachinery.parsing.yamlparse import Budget, parse_yaml
from windlass.errors import BadRequestError, TooLargeError

A, B = ({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}} for name in "ab")
YAML_A, YAML_B = (f"apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}\n" for name in "ab")


def parse(text):
    return parse_manifests(text.encode(), Budget(), "app.yaml")


@pytest.mark.parametrize(
    ("text", "places"),
    [
        (f"{YAML_A}---\n{YAML_B}", [(1, 1), (2, 6)]),
        (f"\ufeff---\n{YAML_A}\ufeff---\n# nothing\n--- # b\n{YAML_B}", [(1, 2), (2, 9)]),
        (f"{json.dumps(A)}\n\n{json.dumps(B)}", [(1, 1), (2, 3)]),
        (f"{json.dumps(A)}\n---\n{json.dumps(B)}", [(1, 1), (2, 3)]),
        (json.dumps([A, B], indent=1), [(1, 2), (1, 9)]),
        (f"apiVersion: v1\nkind: List\nitems:\n- {A}\n- {{kind: List, items: [{B}]}}", [(1, 4), (1, 5)]),
        ("apiVersion: v1\nkind: ConfigMapList\nitems:\n- metadata: {name: a}\n- metadata: {name: b}", [(1, 4), (1, 5)]),
    ],
)
def test_every_layout_gives_the_same_objects(text, places):
    manifests = parse(text)
    assert [manifest.obj for manifest in manifests] == [A, B]
    assert [(manifest.document, manifest.line_of()) for manifest in manifests] == places


def test_json_that_is_not_yaml_is_read():
    obj = {**A, "data": {"emoji": "\U0001f600"}}
    assert parse(json.dumps(obj))[0].obj == obj


def test_an_alias_refers_to_the_latest_anchor_of_its_name():
    value = parse_yaml(b"a: &x {k: 1}\nb: *x\nc: &x {k: 2}\nd: *x\n").value
    assert value == {"a": {"k": 1}, "b": {"k": 1}, "c": {"k": 2}, "d": {"k": 2}}
    assert value["a"] is not value["b"]


def test_fields_are_found_by_path():
    (manifest,) = parse(f"{YAML_A}  labels:\n    app.example/name: x\nlist:\n- one\n- key: 1\n  other: 2\n")
    paths = ("metadata.labels.app.example/name", "metadata.labels[app.example/name]", ".list[1].other", "list[1].no")
    assert [manifest.line_of(path) for path in paths] == [6, 6, 10, 9]


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("metadata:\n\tname: a", "line 7 column 1: invalid YAML: .*indent with spaces"),
        ("a: *missing", r"line 6 column 4: invalid YAML: alias \*missing"),
        ("a: {{ .Values.a }}", "line 6 column 5: .*template"),
        ("  a: 1\nb: 2", "line 7 column 1: invalid YAML"),
        ("@", "line 6 column 1: invalid YAML"),
        ("```yaml\na: 1\n```", "line 6 column 1: .*remove the Markdown code fence"),
        ("a:\u00a01\nb: 2", "line 7 column 2: .*no-break space"),
        ("a:\n\u00a0\u00a0b: 2", "line 7 column 1: .*indented with no-break spaces"),
        ("just text", "line 6: expected an object"),
        ("kind: Pod", "line 6: apiVersion is required"),
        (YAML_B.replace("name: b", "name: 1"), "line 9: metadata.name must be a string"),
        (YAML_B.replace("name:", "generateName:"), "line 8: metadata.name is required; .*generateName"),
        (YAML_B.replace("v1", "../v1"), "line 6: apiVersion '../v1' is not"),
        (YAML_A + YAML_B, "line 10: apiVersion appears twice; separate objects"),
    ],
)
def test_errors_name_the_file_document_and_line(text, message):
    with pytest.raises(BadRequestError, match=rf"^app\.yaml: document 2, {message}"):
        parse(f"{YAML_A}---\n{text}")


def test_a_control_character_is_named():
    with pytest.raises(BadRequestError, match=r"^app\.yaml: line 7: invalid YAML: character U\+001B"):
        parse(f"{YAML_A}---\na: é\nb: \x1b[0m")


@pytest.mark.parametrize("budget", [Budget(characters=1000), Budget(nodes=40)])
def test_the_budget_covers_aliases_and_all_documents(budget):
    document = f"{YAML_A}data: [&x {'x' * 50}{', *x' * 10}]\n".encode()
    assert parse_manifests(document, replace(budget))
    with pytest.raises(TooLargeError, match=r"^line (11|17) "):
        parse_manifests(b"---\n".join([document] * 3), budget)


def test_aliases_cannot_nest_beyond_the_depth_limit():
    with pytest.raises(BadRequestError, match="nested deeper"):
        parse_yaml(f"a: &x {'[' * 150}{']' * 150}\nb: {'[' * 150}*x{']' * 150}".encode())


@pytest.mark.parametrize(("text", "value"), FILES.items(), ids=range(len(FILES)))
def test_files_mean_what_kubectl_means(text, value):
    (manifest,) = parse(text)
    assert json.dumps(manifest.obj["v"], sort_keys=True) == json.dumps(value, sort_keys=True)


def test_a_key_that_a_later_merge_replaces_counts_as_repeated():
    assert parse_yaml(b"v: {a: 3, b: 1, <<: {a: 1, b: 1, c: 1}, c: 2}").duplicates == ["v.a"]


def test_written_strings_are_read_as_strings():
    assert parse_yaml(dump_yaml(list(SCALARS)).encode()).value == list(SCALARS)
