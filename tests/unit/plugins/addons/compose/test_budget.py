"""A small file cannot expand to much work, and a large real project still converts."""

import json

import pytest

from windlass import WindlassError
from windlass_compose.loading import Source, load_project
from windlass_compose.translation import TranslationError, drafts, translate
from windlass_compose.translation.project import MAX_MESSAGES, MAX_SERVICES


def numbered(pattern, count):
    return [pattern.format(number) for number in range(1, count + 1)]


def converted(services, before="", **sections):
    services = {name: {"image": "web", **keys} for name, keys in services.items()}
    text = before + json.dumps({"name": "shop", "services": services, **sections})
    return translate(load_project({"compose.yaml": text.encode()}, Source()).model)


def test_aliases_times_ports_are_rejected_with_the_service():
    web = {"expose": numbered("{}", 300), "networks": {"default": {"aliases": numbered("a{}", 300)}}}
    with pytest.raises(TranslationError, match=r"^services\.web: the project expands to more than 200,000 values; use"):
        converted({"web": web})


def test_a_usual_service_needs_less_than_its_share_of_the_budget(monkeypatch):
    monkeypatch.setattr(drafts, "MAX_VALUES", drafts.MAX_VALUES // 10)
    usual = {
        "environment": dict.fromkeys(numbered("VARIABLE_{}", 20), "value"),
        "ports": ["80", "443"],
        "volumes": ["data:/data", "/cache"],
        "healthcheck": {"test": "true"},
        "depends_on": ["db"],
    }
    services = {"db": {}} | dict.fromkeys(numbered("web{}", MAX_SERVICES // 10), usual)
    manifests = converted(services, volumes={"data": {}}).manifests
    assert sum(manifest["kind"] == "Deployment" for manifest in manifests) == len(services)


HOOKS = [{"command": "true"}] * 40
LONG = "x" * 20_000
PRODUCTS = {
    "hooks by variables": ({"a": {"environment": numbered("V{}", 200), "pre_start": HOOKS}}, {}),
    "hooks by the image's name": ({"a": {"image": LONG, "pre_start": HOOKS}}, {}),
    "hooks by mounts": ({"a": {"tmpfs": numbered("/t{}", 50), "pre_start": HOOKS}}, {}),
    "mounts by options": (
        {"a": {"volumes": numbered("data:/v{}", 20)}},
        {"volumes": {"data": {"driver_opts": {"type": "tmpfs", "o": LONG}}}},
    ),
    "links by ports": ({"a": {"expose": numbered("{}", 50)}, "b": {"links": numbered("a:a{}", 50)}}, {}),
    "a long command": ({"a": {"command": [LONG] * 10}}, {}),
    "warnings": ({"a": {"group_add": numbered("g{}", 2000)}}, {}),
    "errors": ({"a": {"devices": numbered("d{}", 100), "group_add": numbered("-{}", 2000)}}, {}),
    "inherited mounts": (
        {"s1": {"volumes_from": ["s2"]}}
        | {f"s{number}": {"volumes_from": [f"s{number + 1}"]} for number in range(2, 9)}
        | {"s9": {"volumes": numbered("/v{}", 250)}},
        {},
    ),
}


@pytest.mark.parametrize("product", PRODUCTS)
def test_every_product_is_charged(product, monkeypatch):
    monkeypatch.setattr(drafts, "MAX_VALUES", 5000)
    converted({"a": {}})
    services, sections = PRODUCTS[product]
    with pytest.raises(TranslationError, match="the project expands to more than 5,000 values"):
        converted(services, **sections)


def test_a_charge_stops_at_the_limit_however_often_a_value_is_shared():
    value = ["x"]
    for _ in range(60):
        value = [value, value]
    budget = drafts.Budget()
    with pytest.raises(TranslationError):
        budget.charge("services", value)
    assert budget.spent == drafts.MAX_VALUES + 1


@pytest.mark.parametrize(
    ("services", "before", "message"),
    [
        ({"a": {"ports": ["1-65000:1-65000"]}}, "", r"services\.a\.ports\[0\]: the project is too large"),
        ({"a" * 256: {}}, "", "a name may have at most 255 characters"),
        ({"a": {}}, "{}\n---\n" * 2000, "more than 2000 YAML documents"),
    ],
    ids=["port range", "name", "documents"],
)
def test_the_loader_rejects_what_later_steps_would_multiply(services, before, message):
    with pytest.raises(WindlassError, match=message):
        converted(services, before)


def test_warnings_beyond_the_limit_are_counted():
    warnings = converted({"a": {"group_add": numbered("g{}", MAX_MESSAGES + 7)}}).warnings
    assert warnings[MAX_MESSAGES:] == ["services: 7 more warnings are not shown"]
