"""`windlass dashboard` as a process, with a terminal and a followed log of a real container."""

import re
import subprocess
import sys

import pytest
from playwright.sync_api import expect

from tests.support.browser import chromium, tab
from tests.support.containers import RUN
from tests.support.pods import pod_manifest


@pytest.fixture
def login_link(cluster):
    command = [sys.executable, "-m", "windlass.cli", "dashboard", "--no-browser"]
    options = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "text": True}
    with subprocess.Popen(command, env=cluster.environment, **options) as process:
        try:
            yield next(line.strip() for line in process.stdout if "#login=" in line)
        finally:
            process.terminate()
            process.communicate()
    assert process.returncode == 0


@pytest.mark.chromium
@pytest.mark.kubectl
def test_a_command_in_the_terminal_appears_in_the_followed_log(cluster, namespace, login_link):
    script = f"echo started; (until [ -s /work/note ]; do sleep 0.2; done; cat /work/note) & {RUN}"
    container = {"command": ["sh", "-c", script], "volumeMounts": [{"name": "work", "mountPath": "/work"}]}
    volumes = [{"name": "work", "emptyDir": {}}]
    cluster.create(namespace, pod_manifest(container=container, volumes=volumes, terminationGracePeriodSeconds=1))
    cluster.wait_ready(namespace, "web")
    address = f"{login_link.partition('#')[0]}#/r/pods/{namespace}/web"
    with chromium() as browser, tab(browser) as page:
        page.goto(login_link)
        expect(page.get_by_role("heading", name="Overview")).to_be_visible()
        logs = page.context.new_page()
        logs.goto(f"{address}?tab=logs")
        expect(logs.locator(".lines div")).to_have_text(["started"])

        page.goto(f"{address}?tab=terminal")
        page.get_by_role("button", name="Connect", exact=True).click()
        terminal = page.frame_locator("iframe")
        screen = terminal.locator(".xterm-rows")

        expect(screen).to_contain_text(re.compile("[#$]"))
        # One line for all of it: Playwright can lose text that it sends to a frame which has given up the focus.
        line = "tty; echo $((6 * 7)) > /work/note; until [ -e /work/end ]; do sleep 0.2; done; exit 3"
        terminal.locator("textarea").fill(line)
        terminal.locator("textarea").press("Enter")
        expect(screen).to_contain_text("/dev/pts/")
        expect(logs.locator(".lines div")).to_have_text(["started", "42"])
        assert screen.evaluate("() => origin") == "null"
        expect(page.get_by_text("Shift+Tab leaves the terminal")).to_be_visible()
        terminal.locator("textarea").press("Shift+Tab")
        expect(page.get_by_role("button", name="Disconnect")).to_be_focused()
        cluster.kubectl("exec", "-n", namespace, "web", "--", "sh", "-c", "echo > /work/end")
        expect(page.get_by_text("exit status 3")).to_be_visible()
