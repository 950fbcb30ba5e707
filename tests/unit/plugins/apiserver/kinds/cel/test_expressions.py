"""Stored expressions, error messages and the cost budget. test_recorded_verdicts.py covers the language itself."""

import pytest

from windlass_kinds.cel import (
    Budget,
    BudgetError,
    CompileError,
    EvaluationError,
    check_expression,
    compile_expression,
)
from windlass_kinds.cel.schemas import type_of_schema

SCHEMA = {
    "type": "object",
    "properties": {
        "replicas": {"type": "integer"}, "max": {"type": "integer"}, "ratio": {"type": "number"},
        "name": {"type": "string"}, "since": {"type": "string", "format": "date-time"},
        "wait": {"type": "string", "format": "duration"}, "port": {"x-kubernetes-int-or-string": True},
        "names": {"type": "array", "items": {"type": "string"}},
        "labels": {"type": "object", "additionalProperties": {"type": "string"}},
        "times": {"type": "array", "items": {"type": "string", "format": "date-time"}},
        "foo-bar": {"type": "integer"}, "namespace": {"type": "string"}, "absent": {"type": "string"},
        "free": {"type": "object", "x-kubernetes-preserve-unknown-fields": True},
    },
}  # fmt: skip
SELF = {
    "replicas": 2, "max": 3, "ratio": 3, "name": "web", "since": "2026-01-01T00:00:00Z", "wait": "90m", "port": "http",
    "names": ["a1", "a2"], "labels": {"app": "web"}, "times": ["2026-01-01T00:00:00Z", "2026-01-02T00:00:00Z"],
    "foo-bar": 7, "namespace": "x", "free": {"deep": [1, {"er": True}]},
}  # fmt: skip


VARIABLES = {"self": type_of_schema(SCHEMA)}


def evaluate(source, **more):
    program = compile_expression(source, VARIABLES)
    return program.run({"self": VARIABLES["self"].read({**SELF, **more})}, Budget())


TRUE = """
self.replicas <= self.max && self.names.all(n, n.startsWith('a'))
!has(self.absent) || self.absent == 'x'
self.absent == 'x' || true
false && self.absent == 'x' ? false : true
self.ratio / 2.0 == 1.5
7 / -2 == -3 && 7 % -2 == 1 && -7 % 2 == -1
1 + 2 * 3 - 4 == 3
1 == 1.0 && !(true == dyn(1))
self.since < timestamp('2026-06-01T00:00:00Z') && self.since.getFullYear() == 2026
self.since + self.wait == timestamp('2026-01-01T01:30:00Z')
self.wait > duration('1h') && self.wait.getMinutes() == 90
self.times.all(t, t.getMonth() == 0) && self.times.filter(t, t.getDate() == 2).size() == 1
self.times[1] - self.times[0] == duration('24h')
type(self.port) == string && self.port.size() == 4
self.foo__dash__bar == 7 && self.__namespace__ == 'x'
self.labels.exists(key, self.labels[key] == 'web') && 'app' in self.labels && self.labels.app == 'web'
self.names.exists_one(n, n == 'a1') && self.names.map(n, n + '!') == ['a1!', 'a2!']
[1, 2, 3].map(x, x > 1, x * 2) == [4, 6]
self.free.deep[1].er
self.?absent.orValue('none') == 'none' && self.free.?deep[?5].hasValue() == false
optional.of(2).optMap(x, x * 2).value() == 4
{'a': 1}.a == 1 && {'a': 1} == {'a': 1}
'a,b,c'.split(',').join('-') == 'a-b-c' && 'abc'.substring(1, 2) == 'b' && 'abc'.replace('b', 'x') == 'axc'
'ABC'.lowerAscii() == 'abc' && 'abc'.indexOf('c') == 2 && ' x '.trim() == 'x' && '%s is %d'.format(['x', 3]) == 'x is 3'
'%d%% of %.1f, %x'.format([5, 2.25, 255]) == '5% of 2.2, ff'
string(duration('350h')) == '1260000s' && string(duration('1h0.5s')) == '3600.5s' && string(duration('-1ms')) == '-0.001s'
string(0.1234567) == '0.1234567' && string(1234567.5) == '1.2345675e+06' && string(1e-5) == '1e-05' && string(2.0) == '2'
duration('1.001s').getMilliseconds() == 1001 && duration('-90s').getMinutes() == -1
'web-1'.matches('^[a-z]+-[0-9]$') && 'a1b2'.findAll('[0-9]') == ['1', '2'] && 'a1'.find('[0-9]') == '1'
[1, 2, 3].isSorted() && [1, 2].sum() == 3 && [3, 1].min() == 1 && ['b', 'a'].max() == 'b'
url('https://example.org:80/a?b=c').getHost() == 'example.org:80' && isURL('/x') && !isURL('x')
ip('10.0.0.1').family() == 4 && cidr('10.0.0.0/8').containsIP('10.1.2.3') && !isIP('10.0.0') && isCIDR('fd00::/8')
quantity('1Gi').isGreaterThan(quantity('1G')) && quantity('50m').add(quantity('50m')).compareTo(quantity('0.1')) == 0
sets.contains([1, 2], [2]) && sets.equivalent([1, 1], [1]) && !sets.intersects([1], [2])
r'a\\d' == 'a\\\\d' && "tab\\t" != 'tab' && '''x'y''' == "x'y" && b'abc'.size() == 3 && '\\u0061' == 'a'
self.names.all(i, n, n == 'a' + string(i + 1)) && self.labels.exists(k, v, k == 'app' && v == 'web')
self.names.existsOne(i, n, i == 1) && !self.names.exists_one(i, n, i < 2) && [].all(i, n, false)
self.times.all(i, t, t.getDate() == i + 1) && [0, 1].exists(i, n, 1 / n == 1)
[5, 6, 7].transformList(i, n, i * n) == [0, 6, 14] && {'a': 1, 'b': 2}.transformList(k, v, v > 1, k) == ['b']
self.labels.transformMap(k, v, k + v).app == 'appweb' && [5, 6].transformMap(i, n, i > 0, n * 2) == {1: 12}
[5, 6].transformMap(i, n, n).all(k, v, k + 5 == v) && {1: 2}.all(k, v, k + 1 == v)
self.labels.transformMapEntry(k, v, {v: k}) == {'web': 'app'} && [5, 6].transformMapEntry(i, n, i > 0, {n: i}) == {6: 1}
!format.dns1123Label().validate(self.name).hasValue() && format.dns1123Label().validate('a.b').value() == ['must not contain dots']
format.dns1035Label().validate('1a').hasValue() && !format.dns1123Subdomain().validate('1a.b').hasValue()
format.dns1123Label().validate('a-').hasValue() && !format.dns1123LabelPrefix().validate('a-').hasValue()
format.named('uuid').value() == format.uuid() && !format.named('other').hasValue() && '%s'.format(['x']) == 'x'
[format.uri(), format.uuid(), format.byte(), format.date(), format.datetime()].all(f, f.validate('a b').hasValue())
!format.qualifiedName().validate('a.b/C').hasValue() && format.labelValue().validate('a.b/C').hasValue()
!format.datetime().validate('2026-01-01T00:00:00Z').hasValue() && !format.uri().validate('https://a/b').hasValue()
isSemver('1.2.3-rc.1+b') && !isSemver('v1.2.3') && !isSemver('1.2') && !isSemver('1.2.3-01') && semver('1.2.3').minor() == 2
semver('1.10.0').isGreaterThan(semver('1.9.0')) && semver('1.0.0+a').compareTo(semver('1.0.0+b')) == 0
['1.0.0-2', '1.0.0-11', '1.0.0-a', '1.0.0-a.1', '1.0.0-a.b', '1.0.0'].map(v, semver(v)).isSorted()
// a comment
"""
TRUE = [line for line in TRUE.strip().splitlines() if not line.startswith("//")]


@pytest.mark.parametrize("source", TRUE)
def test_true(source):
    assert evaluate(source) is True


ONLY_STORED = [
    "self.replicas == 2.0",
    "self.free.deep.size() == 2",
    "[1, 'a'].size() == 2",
    "self.name.reverse() == 'bew'",
    "self.names.existsOne(n, n == 'a1')",
    "quantity('1').sign() == 1 && quantity('1') < quantity('1k')",
    "int(has(self.name)) + int(has(self.absent)) == 1",
    "quantity('1k').isGreaterThan(0) && quantity('1').isLessThan(2) && quantity('1k').compareTo(1000) == 0",
    "self.replicas + 1u == 3 && 3u - self.replicas == 1",
    "-self.wait < self.wait",
    "'a\\.b' == 'a.b'",
    "self.names.all(if, if != '')",
    "size(self) > 1 && 'name' in self",
]


@pytest.mark.parametrize("source", ONLY_STORED)
def test_what_earlier_releases_accepted_is_rejected_but_still_runs(source):
    with pytest.raises(CompileError):
        check_expression(source, VARIABLES)
    assert evaluate(source) is True


def test_a_long_chain_of_conditions_is_not_nested():
    source = " || ".join(f"self.replicas == {number}" for number in range(1000, 0, -1))
    assert check_expression(source, VARIABLES).type.name == "bool"
    assert evaluate(source) is True


REFUSED = {
    "self.missing > 1": "undefined field 'missing'",
    "other == 1": "undeclared reference to 'other' (in container '')",
    "self.name.shout()": "undeclared reference to 'shout' (in container '')",
    "self.replicas == 'two'": "found no matching overload for '_==_' applied to '(int, string)'",
    "self.replicas + 1.5 > 2.0": "found no matching overload for '_+_' applied to '(int, double)'",
    "self.name && true": "expected type 'bool' but found 'string'",
    "self.names.all(1, true)": "argument must be a simple name",
    "self.names.all(n, n, true)": "duplicate variable name: n",
    "self.names.transformList(n, n)": "undeclared reference to 'n'",
    "self.names.all(i, n, i == n)": "found no matching overload for '_==_' applied to '(int, string)'",
    "format.other().validate('')": "undeclared reference to 'format'",
    "self.name.all(x, true)": "expression of type 'string' cannot be range of a comprehension",
    "has(self)": "invalid argument to has() macro",
    "1 +": "Syntax error: mismatched input '<EOF>'",
    "self.name.startsWith()": "found no matching overload for 'startsWith' applied to 'string.()'",
    "(" * 200 + "1" + ")" * 200: "nested too deeply",
    "1" + "+1" * 20_000: "nested too deeply",
    "[1]" + ".map(x, {x: x})" * 40: "the types in the expression are too complex",
    "".join(f"[].all(v{n}, " for n in range(41))
    + " && ".join(f"v{n} == {{v{n + 1}: v{n + 1}}}" for n in range(40))
    + ")" * 41: "the types in the expression are too complex",
    "duration('1d') > self.wait": "invalid duration argument",
    "self.name.matches('(')": "invalid matches argument: error parsing regexp: missing )",
    "[1, 'a'] == []": "expected type 'int' but found 'string'",
    "a $ b": "token recognition error at: '$'",
}


@pytest.mark.parametrize("source", REFUSED)
def test_compile_errors(source):
    with pytest.raises(CompileError) as refused:
        check_expression(source, VARIABLES)
    assert REFUSED[source] in str(refused.value)


def test_an_error_shows_its_position():
    with pytest.raises(CompileError) as refused:
        check_expression("true &&\n  self.missing", VARIABLES)
    assert str(refused.value) == "ERROR: <input>:2:7: undefined field 'missing'\n |   self.missing\n | ......^"


FAILING = {
    "1 +": "compilation failed: ERROR: <input>:1:4: Syntax error",
    "self.absent == ''": "no such key: absent",
    "1 / (self.replicas - 2) > 0": "division by zero",
    "self.names[5] == ''": "index out of bounds: 5",
    "9223372036854775807 + self.replicas > 0": "integer overflow",
    "dyn('a') + 1 == 2": "no such overload",
    "self.names.all(n, int(n) > 0)": "type conversion error from 'string' to 'int'",
    "quantity('x') == quantity('1')": "quantities must match",
    "self.names.transformMapEntry(i, n, {'k': n}).size() > 0": "insert failed: key k already exists",
    "format.uuid().validate(1).hasValue()": "no such overload",
    "semver('1').major() == 1": "is not a semantic version",
    "optional.none().value() == 1": "optional.none() dereference",
    "'%s%s'.format(['x']) == ''": "too few arguments for format",
}


@pytest.mark.parametrize("source", FAILING)
def test_evaluation_errors(source):
    with pytest.raises(EvaluationError) as failed:
        evaluate(source)
    assert FAILING[source] in str(failed.value)


LONG = ["x" * 200] * 2000
BOMBS = [
    "self.names.all(a, self.names.all(b, self.names.all(c, a + b + c != '')))",
    "self.names.map(a, self.names.map(b, a + b)).size() > 0",
    "self.names.all(a, self.names == self.free.copy)",
    "self.names.join(self.names.join('')) != ''",
    "self.names.all(a, self.names.join('').matches('(x+x+)+y') || true)",
    "self.names.all(a, self.names.join('').replace('x', self.name).size() > 0)",
    "self.names.all(a, a in self.free.copy || 'z' in self.free.copy || true)",
    "sets.intersects(self.names.map(a, a + 'a'), self.free.copy)",
    "self.names.all(i, a, self.names.all(j, b, i + j >= 0))",
    "[self.names.transformMap(i, a, a)].all(m, self.names.all(a, [1].transformMapEntry(i, n, m).size() > 0))",
    "[self.names.join('')].all(text, self.names.all(a, format.labelValue().validate(text).hasValue()))",
    "[semver('1.0.0-' + self.names.join('.'))].all(v, self.names.all(a, v.compareTo(v) == 0))",
    "self.names.all(a, !isSemver(self.name))",
    "'%.999999999f'.format([1.0]) != ''",
]


def test_a_branch_that_is_not_taken_costs_nothing():
    costly = " && ".join(["a + b != ''"] * 100)
    source = f"self.names.all(a, self.names.all(b, a == b || {costly}))"
    assert evaluate(source, names=["a"] * 100) is True
    with pytest.raises(BudgetError):
        evaluate(source.replace(costly, " && ".join(["true"] * 1000)), names=list(map(str, range(100))))


@pytest.mark.parametrize("source", BOMBS)
def test_a_bomb_is_cut_off(source):
    """What counts is work done, so that a slow machine cuts off at the same place; it takes a fifth of a second."""
    with pytest.raises(BudgetError, match="operation cancelled: actual cost limit exceeded"):
        evaluate(source, names=LONG, free={"copy": list(LONG)}, name="y" * 1000)
