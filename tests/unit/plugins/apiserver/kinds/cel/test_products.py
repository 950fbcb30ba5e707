"""The budget limits the product of a function's arguments, and not only each of them."""

import itertools

import pytest

from windlass_kinds.cel import Budget, BudgetError, CompileError, check_expression, compile_expression
from windlass_kinds.cel.budget import MAX_STEPS
from windlass_kinds.cel.library import regex
from windlass_kinds.cel.types import DYN
from windlass_kinds.cel.values import KeyedList
from windlass_kinds.structural.pattern_size import pattern_size
from windlass_kinds.structural.patterns import compiled

TEXT = "a" * 200_000
PART = "ab" + "a" * 100_000
LOOP = list(range(2000))
LARGE_SET = KeyedList([list(range(20_000))], ())


def steps(source, **variables):
    budget = Budget()
    compile_expression(source, dict.fromkeys(variables, DYN)).run(variables, budget)
    return MAX_STEPS - budget.left


@pytest.mark.parametrize(
    ("source", "a", "b"),
    [
        ("a.lastIndexOf(b)", TEXT, PART),
        ("a.lastIndexOf(b, 199999)", TEXT, PART),
        ("a.indexOf(b)", TEXT, PART),
        ("a.contains(b)", TEXT, PART),
        ("a.split(b)", TEXT, PART),
        ("a.replace(b, '')", TEXT, PART),
        ("a.matches(b)", TEXT, "a[ab]{999}c"),
        ("matches(a, b)", TEXT, "(a[ab]{30}){30}c"),
        ("a.find(b)", TEXT, r"a\Q(\E?.{999}c"),
        ("a.findAll(b)", TEXT[:30_000], "a*b|a"),
        ("a.findAll(b)", TEXT[:30_000], "a(a*b)?"),
        ("a.findAll(b)", TEXT, ""),
        ("a.matches(b)", "a", "a{0,1000}" * 100),
        ("a.matches(b)", "a", r"[\pL]" * 5000),
        ("loop.all(i, !a.matches(b + string(i)))", "a", r"\pL{20}"),
        ("loop.all(i, a.matches(b))", "a", r"\pL{1000}"),
        ("loop.map(i, a.replace('a', b))", TEXT[:1000], TEXT[:1000]),
        ("loop.map(i, a.join(b))", [""] * 100, TEXT[:5000]),
        ("loop.map(i, a.format([b]))", "%.1000000f", 1.0),
        ("loop.map(i, a.format([b]))", "%s", {TEXT: 1}),
        ("loop.map(i, a.split(b))", TEXT[:2000], ""),
        ("loop.all(i, a[b] == 1)", {}, TEXT),
        ("loop.all(i, {b: 1}.size() == 1)", {}, TEXT),
        ("loop.all(i, a == b)", {TEXT: 1}, {TEXT: 1}),
        ("loop.all(i, a != b)", LARGE_SET, [[1]]),
        ("loop.all(i, (a + b).size() > 0)", LARGE_SET, []),
        ("a in b", LARGE_SET, [[[1]]] * 2000),
        ("sets.intersects(b, [a])", LARGE_SET, [[[1]]] * 2000),
        ("sets.equivalent([a], b)", LARGE_SET, [[[1]]] * 2000),
        ("[semver(a)].all(v, loop.all(i, v == v))", f"1.0.0-{TEXT}", None),
        ("[url(a)].all(u, loop.all(i, u == u))", f"https://a/#{TEXT}", None),
        ("loop.all(i, [1, 2, 3, 4].all(j, timestamp(0).getHours(a) >= 0))", "No/Zone", None),
    ],
    ids=lambda value: value[:50] if isinstance(value, str) else "",
)
def test_a_costly_call_exceeds_the_budget(source, a, b):
    with pytest.raises(BudgetError):
        steps(source, a=a, b=b, loop=LOOP)


@pytest.mark.parametrize(
    ("source", "a"),
    [
        ("a.matches('^[A-Za-z0-9+/]*={0,2}$')", TEXT * 2),
        ("a.findAll('[a-z]+').size()", "word " * 10_000),
        ("a.findAll('[a-z]+=[0-9]+').size()", "key=1 " * 500),
        ("a.contains('-----BEGIN CERTIFICATE-----')", TEXT * 5),
        ("a.split(',').size()", "a," * 100_000),
        (r"a.all(name, name.matches(r'^[\p{L}\p{N}]{1,63}$'))", ["né"] * 2000),
        ("a.all(name, name.matches('^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$'))", ["a" * 63] * 1000),
        ("a.all(name, name in ['x', 'y'])", ["x"] * 20_000),
    ],
    ids=lambda value: value[:50] if isinstance(value, str) else "",
)
def test_an_ordinary_rule_on_large_data_takes_a_part_of_the_budget(source, a):
    assert steps(source, a=a) < MAX_STEPS / 3


def test_a_search_is_charged_before_it_runs(monkeypatch):
    monkeypatch.setattr(regex, "compiled", lambda _pattern: None)
    for function in regex.SEARCHES:
        with pytest.raises(BudgetError):
            steps(f"a.{function}('a[ab]{{999}}c')", a=TEXT)


def test_the_cost_does_not_depend_on_the_cache():
    assert steps("a.matches('only here{9}')", a="") == steps("a.matches('only here{9}')", a="")


@pytest.mark.parametrize("pattern", ["a{0,1000}" * 100, r"\\pL{1000}"], ids=["slow", "large"])
def test_a_constant_pattern_that_cannot_run_is_rejected(pattern):
    with pytest.raises(CompileError, match="use smaller repetition counts"):
        check_expression(f"'a'.matches('{pattern}')", {})


def test_a_schema_pattern_that_compiles_slowly_is_rejected():
    with pytest.raises(ValueError, match="too complex"):
        compiled("a{0,1000}" * 100)


@pytest.mark.parametrize(
    "pattern",
    ["(?:ab|c){100}", "(a{10}){50,}", "[]){]{200}", "[[:alpha:])]{200}", "a(?i){200}", r"a\Q\E{200}", r"\x{61}{200}",
     r"(\){5}){40}", "(?P<n>.){1,100}?", r"\pL{20}", r"[^\p{L}a]{20}", "é{200}"],
)  # fmt: skip
def test_the_estimate_follows_the_compiled_size(pattern):
    assert pattern_size(pattern).instructions >= compiled(pattern).programsize * 0.7


def test_the_items_of_a_set_do_not_collide():
    items = KeyedList(map(list, itertools.product([-1, -2], repeat=8)), ())
    assert len(set(map(hash, items.by_key(items)))) == len(items)
