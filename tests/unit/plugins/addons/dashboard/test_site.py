"""What the API server publishes for the dashboard, to whom, and how it is turned off."""

import io
import json
import re
import zipfile

import pytest

from tests.support.api_server import serving
from tests.support.command_line import run_windlass
from windlass import UserInfo
from windlass.plugin import hookspecs
from windlass.plugin.interfaces.authn import Attributes
from windlass.plugin.loading.manager import PluginManager
from windlass.plugin.open_routes import OpenRoute
from windlass_dashboard import Page
from windlass_dashboard.site import SITE_PATH, STATIC, build_archive

USER = UserInfo("jane", ("system:authenticated",))
SCRIPTS = [path for path in sorted(STATIC.rglob("*.js")) if path.parent.name != "vendor"]


def unpacked(hook):
    with zipfile.ZipFile(io.BytesIO(build_archive(hook))) as archive:
        return set(archive.namelist()), json.loads(archive.read("pages.json"))


def test_faulty_pages_are_reported_and_the_others_stay(tmp_path):
    (tmp_path / "page.js").write_text("")
    good = Page("good", "Good", tmp_path)
    names, listed = unpacked(lambda: [[Page("empty", "Empty", tmp_path / "none"), good], [good, "text"]])
    assert {"index.html", "x/good/page.js"} <= names
    assert listed["pages"] == [{"name": "good", "title": "Good"}]
    assert listed["errors"] == [
        f"page 'empty': {tmp_path}/none/page.js does not exist; is it in the distribution's package data?",
        "page 'good': another plugin has a page of this name",
        "page 'text': register_dashboard_pages must return a list of windlass_dashboard.Page",
    ]


def test_a_page_may_name_its_group_and_its_permission(tmp_path):
    (tmp_path / "page.js").write_text("")
    _, listed = unpacked(lambda: [[Page("a", "A", tmp_path, "Batch", ("list", "pods"))]])
    assert listed["pages"] == [{"name": "a", "title": "A", "group": "Batch", "requires": ["list", "pods"]}]
    with pytest.raises(ValueError, match="a verb and a resource"):
        Page("a", "A", tmp_path, requires="list pods")


def test_a_hook_that_raises_leaves_the_built_in_pages(tmp_path):
    names, listed = unpacked(lambda: [[Page("../up", "Up", tmp_path)]])
    assert "index.html" in names
    assert listed["errors"][0].startswith("register_dashboard_pages raised ValueError: page name '../up' may contain")


@pytest.mark.parametrize(
    ("attributes", "allowed"),
    [
        (Attributes(USER, "get", path=SITE_PATH), True),
        (Attributes(USER, "create", path=SITE_PATH), None),
        (Attributes(USER, "get", path="/metrics"), None),
        (Attributes(USER, "get", resource="secrets", path=SITE_PATH), None),
        (Attributes(UserInfo("system:anonymous", ("system:unauthenticated",)), "get", path=SITE_PATH), None),
    ],
)
def test_authenticated_users_may_read_the_archive_and_nothing_else(attributes, allowed):
    assert OpenRoute(SITE_PATH).authorize(attributes, None).allowed is allowed


def test_requests_that_rbac_allows_never_reach_the_authorizer():
    plugins = PluginManager(probes_imports=False)
    plugins.load()
    order = list(plugins.drivers(hookspecs.register_authorizers))
    assert order.index("rbac") < min(order.index("dashboard"), order.index("windlass-compose"))


@pytest.mark.parametrize(
    ("setting", "is_on"),
    [
        ("", True),
        ("blocked = ['windlass-dashboard']", False),
        ("disabled = ['routes/dashboard', 'authorizers/dashboard', 'commands/dashboard']", False),
    ],
)
async def test_blocked_and_disabled_remove_the_route_and_the_command(tmp_path, setting, is_on):
    config = tmp_path / "windlass.toml"
    config.write_text(f"[plugins]\n{setting}")
    async with serving(tmp_path / "data", "memory", config) as server:
        assert (await server.call("GET", SITE_PATH)).status == (200 if is_on else 404)
    result = run_windlass(["dashboard", f"--config={config}", "--help"])
    assert ("is in [plugins]" in str(result.error)) is not is_on


def test_scripts_parse_no_html_and_import_only_local_files():
    assert len(SCRIPTS) > 30
    for script in SCRIPTS:
        text = script.read_text()
        assert not re.search(r"innerHTML|outerHTML|insertAdjacentHTML|DOMParser|document\.write|\beval\(", text), script
        for imported in re.findall(r'from "(.+)";', text):
            assert (script.parent / imported).is_file(), (script, imported)
