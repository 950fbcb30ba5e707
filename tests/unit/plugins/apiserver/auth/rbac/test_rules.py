"""What rules allow and what they lack, held to Kubernetes' way of going through them one by one."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from windlass.plugin.interfaces.authn import Attributes, UserInfo
from windlass_auth.rbac.rules import RuleSet, TooManyCombinationsError, compact, missing

ANN = UserInfo("ann")
GROUPS, VERBS, NAMES = ("", "apps", "*"), ("get", "list", "*"), ("one", "two")
RESOURCES = ("pods", "pods/log", "pods/scale", "web/scale", "*", "*/scale", "*/log")
PATHS = ("/api", "/api/*", "/api/v1", "/metrics", "*")
REAL_GROUPS, REAL_VERBS = GROUPS[:2], VERBS[:2]
REAL_RESOURCES = ("pods", "pods/log", "pods/scale", "web/scale", "web")
some = lambda values, least=1: st.lists(st.sampled_from(values), min_size=least, max_size=3, unique=True)
resource_rules = st.fixed_dictionaries(
    {"apiGroups": some(GROUPS), "resources": some(RESOURCES), "resourceNames": some(NAMES, 0), "verbs": some(VERBS)}
)
path_rules = st.fixed_dictionaries({"nonResourceURLs": some(PATHS), "verbs": some(VERBS)})
rule_lists = st.lists(resource_rules | path_rules, max_size=4)


def asked(verb, group, resource, path=""):
    plural, _, subresource = resource.partition("/")
    return Attributes(ANN, verb, group, "v1", plural, subresource, path=path)


def naive(rule, verb, group, resource, name):
    """One rule after the other, as plainly as can be."""
    _, _, subresource = resource.partition("/")
    named = {resource, "*", f"*/{subresource}" if subresource else "*"}
    return (
        bool({verb, "*"} & set(rule["verbs"]))
        and bool({group, "*"} & set(rule.get("apiGroups", ())))
        and bool(named & set(rule.get("resources", ())))
        and (not rule.get("resourceNames") or name in rule["resourceNames"])
    )


def naive_path(rule, verb, path):
    urls = rule.get("nonResourceURLs", ())
    return bool({verb, "*"} & set(rule["verbs"])) and any(
        url == path or (url.endswith("*") and path.startswith(url[:-1])) for url in urls
    )


requests = [
    (verb, group, resource, name)
    for verb in REAL_VERBS for group in REAL_GROUPS for resource in REAL_RESOURCES for name in ("", "one", "two")
]  # fmt: skip
path_requests = [(verb, path) for verb in REAL_VERBS for path in ("/api", "/api/v1", "/apis", "/metrics", "/")]


def allowed(rules):
    """Everything that rules allow of what may be asked here."""
    known = RuleSet(rules)
    there = {request for request in requests if known.allows(asked(*request[:3]), request[3])}
    return there | {one for one in path_requests if known.allows(asked(one[0], "", "", one[1]), "")}


@given(rule_lists)
def test_a_set_allows_what_one_of_its_rules_does(rules):
    plain = {request for request in requests if any(naive(rule, *request) for rule in rules)}
    plain |= {request for request in path_requests if any(naive_path(rule, *request) for rule in rules)}
    assert allowed(rules) == plain


@given(rule_lists, rule_lists)
def test_permissions_that_are_not_missing_are_allowed(held, wanted):
    """With what is missing, and only with that, one has all that is wanted."""
    lacks = list(missing(RuleSet(held), wanted))
    assert allowed(wanted) <= allowed([*held, *lacks])
    if not lacks:
        assert allowed(wanted) <= allowed(held)
    assert list(missing(RuleSet([*held, *lacks]), wanted)) == []


@pytest.mark.parametrize(
    ("held", "wanted", "lacks"),
    [
        ({"resources": ["pods"], "resourceNames": [""]}, {"resources": ["pods"]}, ['{APIGroups:[""], Resources:["pods"], Verbs:["get"]}']),
        ({"resources": ["*/scale"]}, {"resources": ["web/scale", "*/scale"]}, []),
        ({"resources": ["web/scale"]}, {"resources": ["*/scale"]}, ['{APIGroups:[""], Resources:["*/scale"], Verbs:["get"]}']),
        ({"resources": ["pods"]}, {"resources": ["pods"], "verbs": ["*"]}, ['{APIGroups:[""], Resources:["pods"], Verbs:["*"]}']),
        ({"resources": ["pods"], "verbs": ["*"]}, {"resources": ["pods"]}, []),
        ({"resources": ["*/"]}, {"resources": ["pods"]}, ['{APIGroups:[""], Resources:["pods"], Verbs:["get"]}']),
        ({"nonResourceURLs": ["/a*"]}, {"nonResourceURLs": ["/api/*"]}, []),
        ({"nonResourceURLs": ["/api"]}, {"nonResourceURLs": ["/api/*"], "verbs": ["get", "put"]},
         ['{NonResourceURLs:["/api/*"], Verbs:["get"]}', '{NonResourceURLs:["/api/*"], Verbs:["put"]}']),
        ({"resources": ["pods"], "resourceNames": ["a"]}, {"resources": ["pods"], "resourceNames": ["a", "b"]},
         ['{APIGroups:[""], Resources:["pods"], ResourceNames:["b"], Verbs:["get"]}']),
    ],
)  # fmt: skip
def test_missing_permissions_use_kubernetes_format(held, wanted, lacks):
    whole = lambda rule: {**({"apiGroups": [""]} if "resources" in rule else {}), "verbs": ["get"], **rule}
    assert [compact(rule) for rule in missing(RuleSet([whole(held)]), [whole(wanted)])] == lacks


def test_the_number_of_comparisons_is_bounded():
    many = [str(number) for number in range(100)]
    largest = {"apiGroups": [""], "resources": many, "resourceNames": many, "verbs": ["get"]}
    assert len(list(missing(RuleSet([]), [largest]))) == 10_000
    for more in ({"apiGroups": [""], "resources": ["a"]}, {"nonResourceURLs": ["/a"]}):
        with pytest.raises(TooManyCombinationsError):
            list(missing(RuleSet([]), [largest, {**more, "verbs": ["get"]}]))
