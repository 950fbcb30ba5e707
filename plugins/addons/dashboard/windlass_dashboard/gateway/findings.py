"""Compares the plugins of the cluster's processes for the page "Plugins", with the same rules as the command line."""

from contextlib import suppress
from dataclasses import asdict

from aiohttp import web

from windlass.apis.resources import NODES, PLUGINREPORTS
from windlass.client import Client
from windlass.errors import ForbiddenError
from windlass.plugin.reports import compare_reports, mark_stale


async def plugin_findings(client: Client, _request: web.Request) -> web.Response:
    """Respond with the failures and the differences. Raises ApiError if the user may not list the reports."""
    reports = (await client.list(PLUGINREPORTS))["items"]
    with suppress(ForbiddenError):
        reports = mark_stale(reports, (await client.list(NODES))["items"])
    return web.json_response([asdict(finding) for finding in compare_reports(reports)])
