"""The reader for plain kubeconfigs agrees with the YAML parser, or declines."""

import random

import yaml

from windlass.apimachinery.parsing.yamlparse import Budget, parse_documents
from windlass.client.access.plain_yaml import read_plain_mapping

KUBECONFIG = {
    "apiVersion": "v1",
    "clusters": [
        {
            "cluster": {
                "server": "https://127.0.0.1:6443",
                "certificate-authority-data": "LS0t+/9=",
                "extensions": [
                    {"name": "windlass.dev/servers", "extension": {"servers": ["https://a:1", "https://b"]}}
                ],
            },
            "name": "windlass",
        }
    ],
    "contexts": [{"context": {"cluster": "windlass", "user": "admin@windlass"}, "name": "windlass"}],
    "preferences": {},
    "users": [{"name": "admin", "user": {"client-key": "/etc/admin.key"}}, {"name": "other", "user": {}}],
}
PIECES = [
    *(
        " ",
        "  ",
        "\n",
        "\n  ",
        "\r",
        "\t",
        "- ",
        "-",
        ":",
        ": ",
        ":\n",
        "#",
        " #",
        "{}",
        "[]",
        "'",
        '"',
        "&a ",
        "*a",
        "|",
    ),
    *("no", "Yes", "null", "~", "1", "1e3", ".inf", "<<", "é", "\x85", "---\n", "name", "name: x\n", "k" * 1100),
]


def mutated(text, rng):
    lines = text.splitlines(keepends=True)
    number = rng.randrange(len(lines))
    line, piece = lines[number], rng.choice(PIECES)
    position = rng.randrange(len(line))
    key, _, value = line.partition(":")
    indent = " " * rng.randrange(9)
    lines[number] = rng.choice(
        [
            "",
            line + rng.choice(lines),
            indent + line.lstrip(),
            f"{line}{indent}word\n",
            f"{key}: {piece}\n",
            f"{indent}{piece}:{value}",
            line[:position] + piece + line[position:],
        ]
    )
    return "".join(lines)


def test_a_written_kubeconfig_is_plain():
    assert read_plain_mapping(yaml.safe_dump(KUBECONFIG)) == KUBECONFIG


def test_every_result_equals_the_yaml_parsers():
    rng, original, accepted = random.Random(53), yaml.safe_dump(KUBECONFIG), 0
    for _ in range(3000):
        text = original
        for _ in range(rng.randint(1, 3)):
            text = mutated(text, rng)
        if (mapping := read_plain_mapping(text)) is not None:
            accepted += 1
            [document] = parse_documents(text, Budget(10_000, 100_000))
            assert (document.value, list(document.duplicates)) == (mapping, []), text
    assert accepted > 200
