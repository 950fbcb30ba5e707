"""Who is bound to what, followed change by change."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from windlass.plugin.interfaces.authn import Attributes, Rules, UserInfo
from windlass_auth.rbac import bindings
from windlass_auth.rbac.authorizer import RbacAuthorizer

GROUP = "rbac.authorization.k8s.io"
ANN = UserInfo("ann", ("team", "system:authenticated"))
ACCOUNT = UserInfo("system:serviceaccount:shop:web", ("system:serviceaccounts",))


class Reader:
    """A collection of objects that remembers so many changes."""

    def __init__(self, remembers=100):
        self.objects, self.log, self.listed, self.remembers = {}, {}, 0, remembers

    def put(self, kind, name, namespace="", **body):
        resource = f"{kind}.{GROUP}"
        metadata = {"name": name} | ({"namespace": namespace} if namespace else {})
        self.objects[resource, namespace, name] = {"metadata": metadata, **body}
        self.log.setdefault(resource, []).append((namespace, name))

    def drop(self, kind, name, namespace=""):
        resource = f"{kind}.{GROUP}"
        if self.objects.pop((resource, namespace, name), None):
            self.log[resource].append((namespace, name))

    def get(self, resource, namespace, name):
        return self.objects.get((resource, namespace, name))

    def list(self, resource, namespace=""):
        self.listed += 1
        return [obj for (kind, where, _), obj in self.objects.items() if kind == resource and namespace in ("", where)]

    def changed(self, resource, since):
        log = self.log.get(resource, [])
        missed = len(log) - since
        return len(log), None if since < 0 or missed > self.remembers else log[since:]


def bound(role, *subjects):
    kind, name = role.split("/")
    named = [dict(zip(("kind", "name", "namespace"), one.split("/"), strict=False)) for one in subjects]
    return {"roleRef": {"kind": kind, "name": name}, "subjects": named}


def rules(*verbs, **more):
    return {"rules": [{"apiGroups": [""], "resources": ["pods"], "verbs": list(verbs), **more}]}


def may(authorizer, reader, user, verb="get", namespace="shop", **more):
    return (
        authorizer.authorize(Attributes(user, verb, resource="pods", namespace=namespace, **more), reader).allowed
        is True
    )


@pytest.fixture
def reader():
    return Reader()


@pytest.fixture
def authorizer():
    return RbacAuthorizer()


def test_subjects_are_users_groups_and_accounts(authorizer, reader):
    reader.put("roles", "get", "shop", **rules("get"))
    assert not may(authorizer, reader, ANN)
    for subject, user in (
        ("User/ann", ANN),
        ("Group/team", ANN),
        ("ServiceAccount/web", ACCOUNT),
        ("ServiceAccount/web/shop", ACCOUNT),
    ):
        reader.put("rolebindings", "b", "shop", **bound("Role/get", subject))
        assert may(authorizer, reader, user)
        assert not may(authorizer, reader, UserInfo("eve", ("teams",)))
        assert not may(authorizer, reader, user, namespace="other")
        assert not may(authorizer, reader, user, namespace="")
    reader.put("rolebindings", "b", "shop", **bound("Role/get", "ServiceAccount/web/other"))
    assert not may(authorizer, reader, ACCOUNT)


def test_a_cluster_role_counts_where_it_is_bound(authorizer, reader):
    reader.put("clusterroles", "get", **rules("get"))
    reader.put("rolebindings", "b", "shop", **bound("ClusterRole/get", "User/ann"))
    assert (may(authorizer, reader, ANN), may(authorizer, reader, ANN, namespace="")) == (True, False)
    reader.put("clusterrolebindings", "b", **bound("ClusterRole/get", "User/ann"))
    assert may(authorizer, reader, ANN, namespace="")
    reader.drop("clusterrolebindings", "b")
    assert (may(authorizer, reader, ANN), may(authorizer, reader, ANN, namespace="")) == (True, False)


def test_a_list_of_one_object_is_about_that_object(authorizer, reader):
    reader.put("roles", "one", "shop", **rules("get", "list", "watch", "deletecollection", resourceNames=["a"]))
    reader.put("rolebindings", "b", "shop", **bound("Role/one", "User/ann"))
    assert may(authorizer, reader, ANN, name="a")
    for selector, allowed in (
        ("metadata.name=a", True),
        ("x=y,metadata.name==a", True),
        ("metadata.name!=a", False),
        ("", False),
    ):
        assert may(authorizer, reader, ANN, "watch", field_selector=selector) is allowed
        assert may(authorizer, reader, ANN, "list", field_selector=selector) is allowed
    assert not may(authorizer, reader, ANN, "watch", name="b", field_selector="metadata.name=a")
    assert not may(authorizer, reader, ANN, "deletecollection", field_selector="metadata.name=a")


def test_nothing_is_listed_again_while_changes_are_remembered(authorizer, reader):
    assert not may(authorizer, reader, ANN)
    reader.listed = 0
    reader.put("roles", "get", "shop", **rules("get"))
    reader.put("rolebindings", "b", "shop", **bound("Role/get", "User/ann", "User/ann"))
    assert may(authorizer, reader, ANN)
    reader.drop("rolebindings", "b", "shop")
    assert not may(authorizer, reader, ANN)
    assert reader.listed == 0


@pytest.mark.parametrize("remembers", [0, 100])
def test_a_permission_ends_when_its_role_or_binding_changes(authorizer, remembers):
    reader = Reader(remembers)
    reader.put("roles", "r", "shop", **rules("get", "list"))
    for name, user in (("a", "User/ann"), ("b", "User/ann"), ("c", "ServiceAccount/web")):
        reader.put("rolebindings", name, "shop", **bound("Role/r", user))
    assert may(authorizer, reader, ANN, "list")
    reader.put("roles", "r", "shop", **rules("get"))
    assert not may(authorizer, reader, ANN, "list")
    reader.drop("rolebindings", "a", "shop")
    assert may(authorizer, reader, ANN)
    reader.drop("rolebindings", "b", "shop")
    assert not may(authorizer, reader, ANN)
    assert may(authorizer, reader, ACCOUNT)
    reader.put("roles", "r", "shop")
    assert not may(authorizer, reader, ACCOUNT)


def test_only_a_namespace_is_governed_by_the_bindings_of_its_own_name(authorizer, reader):
    reader.put("roles", "all", "shop", rules=[{"apiGroups": ["*"], "resources": ["*"], "verbs": ["*"]}])
    reader.put("rolebindings", "b", "shop", **bound("Role/all", "User/ann"))
    for group, resource, allowed in (
        ("", "namespaces", True),
        ("", "nodes", None),
        ("example.org", "namespaces", None),
    ):
        attributes = Attributes(ANN, "delete", group, resource=resource, name="shop")
        assert authorizer.authorize(attributes, reader).allowed is allowed


def test_a_users_rules_are_current_and_name_missing_roles(authorizer, reader):
    (pods,), path = rules("get")["rules"], {"nonResourceURLs": ["/a"], "verbs": ["get"]}
    reader.put("clusterrolebindings", "b", **bound("ClusterRole/r", "User/ann"))
    assert authorizer.rules(ANN, "", reader) == Rules([], [], f'clusterroles.{GROUP} "r" not found')
    reader.put("clusterroles", "r", rules=[pods, path])
    assert authorizer.rules(ANN, "", reader) == Rules([pods], [path])
    reason = authorizer.authorize(Attributes(ANN, "get", path="/a"), reader).reason
    assert reason == 'RBAC: allowed by ClusterRoleBinding "b" of ClusterRole "r" to User "ann"'


def test_requests_for_many_namespaces_do_not_grow_the_index(authorizer, reader, monkeypatch):
    monkeypatch.setattr(bindings, "MAX_NAMESPACES", 2)
    for namespace in ("a", "b"):
        may(authorizer, reader, ANN, namespace=namespace)
    reader.listed = 0
    may(authorizer, reader, ANN, namespace="a")
    assert reader.listed > 0


names = st.sampled_from(["a", "b"])
subjects = st.lists(st.sampled_from(["User/ann", "Group/team", "ServiceAccount/web", "User/bob"]), max_size=3)
places = st.sampled_from(["", "shop", "other"])
verbs = st.lists(st.sampled_from(["get", "list"]), min_size=1, max_size=2)
steps = st.lists(
    st.tuples(st.just("role"), names, places, verbs)
    | st.tuples(st.just("binding"), names, places, st.tuples(names, subjects))
    | st.tuples(st.sampled_from(["no role", "no binding"]), names, places, st.none())
    | st.tuples(st.just("ask"), names, places, st.none()),
    max_size=30,
)


@given(steps, st.sampled_from([0, 2, 100]))
def test_an_incrementally_updated_index_equals_a_new_one(steps, remembers):
    reader, follower = Reader(remembers), RbacAuthorizer()
    for step, name, place, what in steps:
        kinds = ("roles", "rolebindings") if place else ("clusterroles", "clusterrolebindings")
        if step == "role":
            reader.put(kinds[0], name, place, **rules(*what))
        elif step == "binding":
            reader.put(kinds[1], name, place, **bound(f"{'Role' if place else 'ClusterRole'}/{what[0]}", *what[1]))
        elif step == "ask":
            may(follower, reader, ANN)
        else:
            reader.drop(kinds[step == "no binding"], name, place)
    for user in (ANN, ACCOUNT):
        for verb in ("get", "list"):
            for namespace in ("", "shop", "other"):
                asked = Attributes(user, verb, resource="pods", namespace=namespace)
                assert follower.authorize(asked, reader).allowed == RbacAuthorizer().authorize(asked, reader).allowed
