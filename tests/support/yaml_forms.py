"""YAML, and the value of its field `v` for kubectl.

`tests/unit/core/apimachinery/test_manifest_files.py` checks Windlass against this table, and
`tests/integration/plugins/cli/test_like_kubectl.py` checks kubectl against it.
"""

HEAD = "apiVersion: example.org/v1\nkind: Thing\nmetadata: {name: a}\n"
STRINGS = """
    12e3456 1e999 -1e999 ._5 _1 0x 0b2 0o8 1e e3 .e3 0x1p3 1,000 1:30 80:80 190:20:30 1.2.3 0x1FFFFFFFFFFFFFFFF yEs oN tRUE
    nULL nil none -.nan inf NaN Infinity 2024-01-01 2024-1-1 2024-01-01T10:00:00Z = << + . -- a#b http://a/b ١٢ 100m 1Gi
"""
NUMBERS = {
    "0": 0,
    "-0": 0,
    "00": 0,
    "+1": 1,
    "-5": -5,
    "1_000": 1000,
    "1__0": 10,
    "1_": 1,
    "9007199254740993": 2**53 + 1,
    "012": 10,
    "-012": -10,
    "0644": 420,
    "0o17": 15,
    "0O17": 15,
    "08": 8,
    "0x1F": 31,
    "0x_1F": 31,
    "0b11": 3,
    "1.0": 1,
    "1.": 1,
    "1.50": 1.5,
    ".5": 0.5,
    "-.5": -0.5,
    ".5_0": 0.5,
    "09.5": 9.5,
    "-0.0": 0,
    "1e3": 1000,
    "12e03": 12000,
    "1E+3": 1000,
    "1e-999": 0,
    "1e21": 1e21,
    "9223372036854775807": 2**63 - 1,
    "12345678901234567890123": 1.2345678901234568e22,
    "07777777777777777777777777": 7.777777777777778e24,
}
SCALARS = {
    **{text: text for text in STRINGS.split()},
    **NUMBERS,
    **dict.fromkeys(("y", "Y", "yes", "Yes", "on", "ON", "true", "TRUE", "!!bool 'yes'"), True),
    **dict.fromkeys(("n", "N", "no", "NO", "off", "Off", "false"), False),
    **dict.fromkeys(("", "~", "null", "NULL", "!!null ''"), None),
    "'no'": "no",
    '"1"': "1",
    "!!str 1": "1",
    "! 12": "12",
    "!!int '1'": 1,
    "!!float '1'": 1,
    "!!binary YQ==": "a",
    "!!timestamp 2024-01-01": "2024-01-01",
    "2024-01-01 10:00:00": "2024-01-01 10:00:00",
    r'"\x41\U0001F600\e"': "A😀\x1b",
    "'it''s'": "it's",
    "a # note": "a",
    r"""["it\'s", "\\'", 'a\', b\'c]""": ["it's", "\\'", "a\\", "b\\'c"],
    "[a:b, c: d, http://a:80, ]": ["a:b", {"c": "d"}, "http://a:80"],
    "{012: a, 1.10: b, y: c, 2024-01-01: d, 12e3456: e}": {
        "10": "a",
        "1.1": "b",
        "true": "c",
        "2024-01-01": "d",
        "12e3456": "e",
    },
}
ANCHORS = "x: &x {a: 1, b: 1}\nz: &z {a: 2, c: 2}\n"
ENDINGS = {
    "v: |\n  a": "a\n",
    "v: |-\n  a": "a",
    "v: |+\n  a\n  ": "a\n\n",
    "v: >\n  a\n  b": "a b\n",
    "v: |\r\n  a\r\n  b": "a\nb\n",
    "v: |\r  a\r  b\r": "a\nb\n",
    "v: |2\n    a\n": "  a\n",
    "v: |\n  \\'\n  ---\n...\n": "\\'\n---\n",
    "v: |": "",
    'v: "a\r\n  b"\r\n': "a b",
    "v: 1\nv: 2\n": 2,
    "v: 1\n---\n---\n# nothing\n---\nnull\n": 1,
    ANCHORS + "v: {<<: *x, a: 3}": {"a": 3, "b": 1},
    ANCHORS + "v: {a: 3, <<: *x}": {"a": 1, "b": 1},
    ANCHORS + "v: {<<: [*x, *z]}": {"a": 1, "b": 1, "c": 2},
    ANCHORS + "v: {<<: *x, <<: *z}": {"a": 2, "b": 1, "c": 2},
    ANCHORS + "v: {!!merge <<: *x}": {"a": 1, "b": 1},
    ANCHORS + "v: {!!str <<: *x}": {"<<": {"a": 1, "b": 1}},
    ANCHORS + "v: {'<<': 1}": {"<<": 1},
}
FILES = {
    HEAD + "v:\n" + "".join(f"- {text}\n" for text in SCALARS): list(SCALARS.values()),
    **{HEAD + ending: value for ending, value in ENDINGS.items()},
    f"\ufeff# note\n--- # note\n{HEAD}v: 1": 1,
    '{"apiVersion": "a.org/v1", "kind": "A",\n\t"metadata": {"name": "a"}, "v": [1.0, 1e3, 1.5, "\\ud83d\\ude00\\/"]}': [
        1,
        1000,
        1.5,
        "😀/",
    ],
}
