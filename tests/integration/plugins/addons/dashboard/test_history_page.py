"""The page of the history."""

import pytest
from playwright.sync_api import expect

from tests.support.dashboard_pages import MARKUP, link, visit
from tests.support.pods import pod_manifest

pytestmark = pytest.mark.chromium


def test_a_deleted_pod_has_its_usage_its_record_and_its_log(page, cluster, namespace):
    cluster.apply(pod_manifest("import", namespace=namespace, restartPolicy="Never"))
    cluster.wait_for("pods", "import", lambda pod: pod["status"]["phase"] == "Running", namespace=namespace)
    cluster.fail_pod("import", exit_code=3, namespace=namespace)
    cluster.wait_for("pods", "import", lambda pod: pod["status"]["phase"] == "Failed", namespace=namespace)
    cluster.delete("pods", "import", namespace)
    cluster.wait_for("pods", "import", lambda pod: not pod, namespace=namespace)

    visit(page, f"x/history?namespace={namespace}")
    expect(page.locator("table.list .badge")).to_have_text(["Error"])
    page.get_by_label("Group by").select_option("Namespace")
    expect(page.locator("table.grid tbody td").nth(0)).to_have_text(namespace)
    expect(page.locator("table.grid tbody td").nth(1)).to_have_text("1")
    with page.expect_request("**/usage?*sinceSeconds=3600&by=namespace"):
        page.get_by_label("Period").select_option("Last hour")

    original = page.viewport_size
    page.set_viewport_size({"width": 390, "height": 800})
    expect(page.locator("table.list")).to_have_class("list wraps")
    assert link(page, "import").evaluate("it => it.offsetWidth > 30 && it.offsetWidth <= it.parentNode.clientWidth")
    page.set_viewport_size(original)

    link(page, "import").click()
    expect(page.locator("pre")).to_contain_text(MARKUP)
    expect(page.locator(".facts")).to_contain_text("Failed, Error, code 3")
    expect(page.locator(".page img")).to_have_count(0)
