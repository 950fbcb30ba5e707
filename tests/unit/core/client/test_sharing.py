from tests.support.pods import build_pod
from windlass.client import sharing
from windlass.client.sharing import SharedParts


def pod(name, image="web:1"):
    containers = [{"name": "main", "image": image}]
    return {"kind": "Pod", **build_pod(name, labels={"app": "web"}, containers=containers, volumes=[])}


def test_equal_parts_are_kept_once_and_others_apart():
    parts = SharedParts()
    first, same, other = (parts.share(pod(*how)) for how in (("a",), ("b",), ("c", "web:2")))
    assert (first, same, other) == (pod("a"), pod("b"), pod("c", "web:2"))
    assert first["spec"]["containers"] is same["spec"]["containers"] is not other["spec"]["containers"]
    assert first["metadata"]["labels"] is other["metadata"]["labels"]


def test_parts_of_different_types_are_not_shared():
    """To Python 1 and True are equal."""
    parts = SharedParts()
    number, claim = ({"spec": {"part": [value]}} for value in (1, True))
    assert parts.share(number)["spec"]["part"][0] is not parts.share(claim)["spec"]["part"][0]


def test_the_cache_is_bounded(monkeypatch):
    monkeypatch.setattr(sharing, "KNOWN_BYTES", 1500)
    parts = SharedParts()
    for number in range(100):
        parts.share(pod("a", f"web:{number}"))
    assert len(parts._known) <= 3 + 2


def test_containers_that_differ_share_their_equal_parts():
    def deployment(image):
        return {"spec": {"template": {"spec": {"containers": [{"image": image, "ports": [{"containerPort": 80}]}]}}}}

    parts = SharedParts()
    one, other = (parts.share(deployment(image)) for image in "ab")
    assert (one, other) == (deployment("a"), deployment("b"))
    first, second = (obj["spec"]["template"]["spec"]["containers"][0] for obj in (one, other))
    assert first["ports"] is second["ports"]
