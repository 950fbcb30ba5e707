"""The metrics reference. It reads the source, because some metrics only exist in a running process."""

import ast

from tests.meta.reference.markdown import table
from tests.meta.reference.public_types import ROOT

KINDS = {"Counter": "counter", "Gauge": "gauge", "Histogram": "histogram"}
SECTIONS = {
    "API server": (
        "core/windlass/api",
        "core/windlass/registry/",
        "core/windlass/store/",
        "plugins/apiserver/windlass_api/",
        "plugins/apiserver/windlass_audit/",
        "plugins/apiserver/windlass_oidc/",
    ),
    "Manager": ("core/windlass/manager/", "plugins/scheduler/", "plugins/addons/backups/"),
    "Manager, with windlass-postgres": ("plugins/addons/postgres/",),
    "Host agent": ("hostagent/",),
    "API client": ("core/windlass/client/",),
    "Certificates": ("core/windlass/serving/",),
    "Plugins": ("core/windlass/boundary/", "core/windlass/plugin/"),
}


def declared(source):
    for call in (node for node in ast.walk(ast.parse(source)) if isinstance(node, ast.Call)):
        kind = KINDS.get(getattr(call.func, "id", "").removesuffix("MetricFamily"))
        if getattr(call.func, "id", "") == "gauge":  # of an Operator
            name, description = map(ast.literal_eval, call.args[:2])
            yield f"`{name}`", "gauge", "`namespace`, `name`", f"{description}."
        elif kind and len(call.args) >= 2:
            keywords = [one.value for one in call.keywords if one.arg in ("labels", "labelnames")]
            name, description, labels = [*map(ast.literal_eval, [*call.args, *keywords]), ()][:3]
            name = name.removesuffix("_total") + "_total" if kind == "counter" else name
            yield f"`{name}`", kind, ", ".join(f"`{one}`" for one in labels), description.removesuffix(".") + "."


def render():
    rows = {title: [] for title in SECTIONS}
    for path in (path for part in ("core", "hostagent", "plugins") for path in (ROOT / part).rglob("*.py")):
        source = path.read_text(encoding="utf-8")
        for row in declared(source) if "prometheus_client" in source or "operator.gauge" in source else ():
            titles = [one for one, folders in SECTIONS.items() if str(path.relative_to(ROOT)).startswith(folders)]
            assert titles, f"add the folder of {path} to SECTIONS"
            rows[titles[0]].append(row)
    for title, found in rows.items():
        yield from (f"## {title}", table(("Metric", "Type", "Labels", "Description"), sorted(found)))
