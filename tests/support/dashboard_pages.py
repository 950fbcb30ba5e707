"""Steps and locators for the dashboard's pages in a browser."""

import json
from contextlib import contextmanager

from playwright.sync_api import expect

from tests.support.browser import tab
from tests.support.pods import pod_manifest

MARKUP = "<img src=x onerror=\"document.title='script ran'\">"
SECONDS = 120


@contextmanager
def logged_in(browser, gateway):
    with tab(browser) as page:
        log_in(page, gateway)
        yield page


def log_in(page, gateway):
    page.goto(gateway.login_link())
    expect(page.get_by_role("heading", name="Overview")).to_be_visible()


def visit(page, route):
    """Go to a page, and wait until the previous one is gone."""
    previous = page.wait_for_selector(".page")
    page.evaluate("route => location.hash = route", f"#/{route}")
    previous.wait_for_element_state("hidden")


def button(parent, name):
    return parent.get_by_role("button", name=name, exact=True)


def link(parent, name):
    return parent.get_by_role("link", name=name, exact=True)


def confirm(page, action):
    button(page.get_by_role("dialog"), action).click()
    expect(page.locator("dialog")).to_have_count(0)


def status(page):
    return page.locator(".heading .badge")


def deployment(namespace, replicas=2, **pod):
    template = {"metadata": {"labels": {"app": "web"}}, "spec": pod_manifest(**pod)["spec"]}
    spec = {"replicas": replicas, "selector": {"matchLabels": {"app": "web"}}, "template": template}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web", "namespace": namespace}, "spec": spec}  # fmt: skip


def call(page, module, function, *arguments):
    script = "async ([module, name, args]) => (await import(`/static/${module}.js`))[name](...JSON.parse(args))"
    return page.evaluate(script, [module, function, json.dumps(arguments)])
