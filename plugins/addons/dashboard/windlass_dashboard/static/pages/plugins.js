// The cluster's plugins: their state, what each provides, and the failures and differences between processes.

import { objectHref } from "../app/router.js";
import { request } from "../cluster/api.js";
import { call, session } from "../cluster/gateway.js";
import { condition } from "../cluster/status.js";
import { h } from "../lib/dom.js";
import { sleep, throttled } from "../lib/timing.js";
import { count } from "../lib/units.js";
import { clusterPluginsCard } from "../widgets/cluster_plugins.js";
import { badge, callout, card, chips, facts, heading, link, muted, note } from "../widgets/parts.js";
import { emptyState, errorState, loadingState, pendingState } from "../widgets/states.js";

const REPORTS = "pluginreports.windlass.dev";
const LEVELS = { loaded: "ok", failed: "bad" };
const SHOWN_NAMES = 6;
const RETRY_MILLISECONDS = 5000;

export function pluginsPage(scope) {
  const reports = scope.watch(REPORTS);
  const nodes = scope.watch("nodes");
  const rollouts = scope.watch("machinerollouts.cluster.windlass.dev");
  const machines = scope.watch("machinereports.cluster.windlass.dev");
  const inventory = {};
  const findings = {};
  const load = async (target, promise) => {
    const result = await promise.then(
      (value) => ({ value, error: null }),
      (error) => ({ value: null, error }),
    );
    Object.assign(target, result);
    scope.refresh();
    if (result.error?.isTransient) sleep(RETRY_MILLISECONDS, scope.signal).then(reload);
  };
  const reload = throttled(() => {
    if (scope.signal.aborted) return;
    load(inventory, request("/apis/windlass.dev/v1/plugins"));
    if (reports.isLoaded) load(findings, call("/plugin-findings"));
  }, 2000);
  let seen;
  scope.onChange(() => {
    const silent = nodes.items
      .filter((node) => condition(node, "Ready")?.status === "Unknown")
      .map(({ metadata }) => metadata.name);
    const content = JSON.stringify([
      silent,
      reports.isLoaded,
      reports.items.map(({ spec }) => ({ ...spec, renewTime: null })),
    ]);
    if (content !== seen) reload();
    seen = content;
  });
  let search = "";
  const opened = new Set();
  const oninput = ({ target }) => {
    search = target.value.toLowerCase();
    scope.refresh();
  };
  const toggle = (name) => {
    if (opened.has(name)) opened.delete(name);
    else opened.add(name);
    scope.refresh();
  };
  return [
    heading("Plugins"),
    session.errors.map((error) => callout("bad", `A plugin's dashboard page is missing: ${error}`)),
    scope.live(() => clusterPluginsCard(rollouts, machines, nodes)),
    scope.live(() =>
      card(
        "Across the cluster",
        pendingState(reports) ?? pending(findings) ?? findingList(findings.value, reports.items),
      ),
    ),
    h(
      "div",
      { class: "toolbar" },
      h("input", { type: "search", placeholder: "Search plugins and drivers", "aria-label": "Search", oninput }),
    ),
    scope.live(() =>
      card(
        "On the API server",
        notServed(inventory) ?? pending(inventory) ?? pluginList(inventory.value.items, { search, opened, toggle }),
      ),
    ),
  ];
}

const notServed = ({ error }) =>
  error?.code === 404
    ? errorState({ message: "The API server does not load the plugin `windlass-api-plugins`." })
    : null;

function pending({ value, error }) {
  if (value) return null;
  return error ? errorState(error) : loadingState();
}

function findingList(findings, reports) {
  const byProcess = Map.groupBy(reports, ({ spec }) => spec.process);
  const processes = [
    ["apiserver", "API server"],
    ["manager", "manager"],
    ["hostagent", "node"],
  ]
    .map(([process, noun]) => count(byProcess.get(process)?.length ?? 0, noun))
    .join(", ");
  if (findings.length === 0)
    return h("p", badge({ level: "ok", label: "Consistent" }), ` No failures or differences in ${processes}.`);
  const where = (names) => [
    names.slice(0, SHOWN_NAMES).map((name, index) => [index > 0 && ", ", link(objectHref(REPORTS, { name }), name)]),
    names.length > SHOWN_NAMES && ` and ${names.length - SHOWN_NAMES} more`,
  ];
  const item = ({ subject, values, is_failure: isFailure }) =>
    h(
      "li",
      badge(isFailure ? { level: "bad", label: "Failure" } : { level: "busy", label: "Difference" }),
      h(
        "div",
        h("strong", subject[0].toUpperCase() + subject.slice(1)),
        Object.entries(values).map(([value, names]) => h("p", value, muted(" on "), where(names))),
      ),
    );
  return [h("ul", { class: "items" }, findings.map(item)), note(`Reported by ${processes}.`)];
}

function pluginList(plugins, { search, opened, toggle }) {
  const rank = ({ status }) => (status.reason || status.warnings.length > 0 ? 0 : 1); // problems first
  const shown = plugins
    .filter(({ metadata, status }) =>
      [metadata.name, status.state, ...status.drivers].join(" ").toLowerCase().includes(search),
    )
    .sort((a, b) => rank(a) - rank(b));
  const item = ({ metadata: { name }, spec, status }) => {
    const groups = [...Map.groupBy(status.drivers, (driver) => driver.split("/")[0])].map(([group, drivers]) => [
      group.replaceAll("_", " "),
      drivers.map((driver) => driver.slice(group.length + 1)),
    ]);
    const summary = groups.map(([group, names]) =>
      names.length > 3 ? `${names.length} ${group}` : `${group}: ${names.join(", ")}`,
    );
    const isOpen = opened.has(name);
    return h(
      "li",
      { key: name },
      badge({ level: LEVELS[status.state] ?? "idle", label: status.state }),
      h(
        "div",
        h("strong", name),
        muted(` ${[spec.distribution, spec.version].filter(Boolean).join(" ")}`),
        [status.reason, ...status.warnings].map((text) => text && h("p", { class: "rejected" }, text)),
        isOpen ? pluginDetails(spec, status, groups) : h("p", summary.join(" · ")),
      ),
      h(
        "button",
        { "aria-expanded": String(isOpen), "aria-label": `Details of ${name}`, onclick: () => toggle(name) },
        isOpen ? "Less" : "More",
      ),
    );
  };
  return shown.length > 0
    ? h("ul", { class: "items plugins" }, shown.map(item))
    : emptyState(`Nothing matches “${search}”.`);
}

function pluginDetails(spec, status, groups) {
  return facts([
    ...groups.map(([group, names]) => [group[0].toUpperCase() + group.slice(1), chips(names)]),
    ["Turned off", Object.entries(status.disabled).map(([name, reason]) => h("div", name, muted(` ${reason}`)))],
    ["Hooks", status.hooks.join(", ")],
    ["Module", spec.module],
    ["Isolated", status.isolated && "Yes"],
    ["Traceback", status.traceback && h("pre", { class: "code" }, status.traceback)],
  ]);
}
