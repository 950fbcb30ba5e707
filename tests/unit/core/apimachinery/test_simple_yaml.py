"""The shortcut for kubeconfigs declines a text, or agrees with the full parser."""

import json
import random

import pytest

from windlass.apimachinery.parsing.simple_yaml import parse_simple_mapping
from windlass.apimachinery.parsing.yamlparse import parse_yaml

KUBECONFIG = """\
apiVersion: v1
clusters:
- cluster:
    certificate-authority-data: LS0t+/Cg==
    insecure-skip-tls-verify: false
    server: https://127.0.0.1:6443
    extensions:
      - name: windlass.dev/api-servers
        extension:
          servers:
          - https://a.example:6443
          - https://b.example:6443
  name: windlass

contexts: null
current-context: ""
preferences: {}
users:
- name: admin@windlass
  user:
    as-groups: []
    client-key: /etc/key.pem
"""
FRAGMENTS = [
    *" :-#\n\t\r\"'&*!|>[]{},?%@~1.\x85\u2028\0",
    *["", "", "", "  ", "- ", ": ", "\n- ", "\n  ", "\n---", "\nname: b", ": No", ": 0x1", "y", "<<", " # a"],
]


def test_a_kubeconfig_as_programs_write_it_is_read():
    assert parse_simple_mapping(KUBECONFIG) == parse_yaml(KUBECONFIG.encode()).value


@pytest.mark.parametrize(
    "text", ["", "- a", "a:", "a: Yes", "a: 1e3", "a: b\n  c", "a: b\n  c: d", "a: b\na: c", "a: b:", "on: a", "a: b #"]
)
def test_anything_else_is_declined(text):
    assert parse_simple_mapping(text) is None


def mutated(chance):
    lines = KUBECONFIG.splitlines()
    for _ in range(chance.randint(1, 2)):
        index = chance.randrange(len(lines))
        line = lines.pop(index)
        at = chance.choice([0, len(line), chance.randint(0, len(line))])
        changed = line[:at] + chance.choice(FRAGMENTS) + line[at + chance.choice([0, 0, 1, 2, 100]) :]
        lines.insert(chance.choice([index, index, chance.randrange(len(lines))]), changed)
    return "\n".join(lines)


def test_a_changed_text_is_declined_or_read_as_by_the_full_parser():
    chance = random.Random(1)
    accepted = {text: value for text in (mutated(chance) for _ in range(1500)) if (value := parse_simple_mapping(text))}
    assert len(accepted) > 30
    for text, value in accepted.items():
        parsed = parse_yaml(text.encode())
        assert (json.dumps(value), []) == (json.dumps(parsed.value), parsed.duplicates), text
