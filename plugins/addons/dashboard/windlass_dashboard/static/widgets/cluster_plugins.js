// The plugins of `windlass plugins install --cluster`, the latest rollout, and the machines that have not taken part.

import { h } from "../lib/dom.js";
import { badge, callout, card, muted } from "./parts.js";

const LEVELS = { Applied: "ok", Confirmed: "ok", Done: "ok", Failed: "bad", Applying: "busy", Returning: "busy" };

/** Return the card, or null if there has been no rollout or the user may not read it. */
export function clusterPluginsCard(rollouts, reports, nodes) {
  const rollout = rollouts.items[0]?.spec;
  if (!rollout?.id) return null;
  const names = new Set(nodes.items.map(({ metadata }) => metadata.name));
  const machines = reports.items
    .map(({ metadata, spec }) => ({ nodes: [], plugins: {}, ...spec, name: metadata.name }))
    .filter((machine) => machine.nodes.length === 0 || machine.nodes.some((node) => names.has(node)));
  const installed = (rollout.phase === "Succeeded" ? rollout.plugins : rollout.previousPlugins) ?? [];
  return card(
    "Installed on the cluster",
    progress(rollout),
    installed.length === 0 && h("p", muted("No plugins.")),
    h(
      "ul",
      { class: "items" },
      installed.map((plugin) => pluginItem(plugin, machines)),
      machines.map(machineItem),
    ),
  );
}

function progress({ phase, change, message, machines = [] }) {
  if (phase === "Succeeded") return null;
  if (phase === "RolledBack")
    return callout("bad", `The last rollout (${change.description}) was rolled back: ${message}`);
  const machine = ({ name, state, message: reason }) => item(LEVELS[state] ?? "idle", state, name, reason);
  return [
    h("p", badge({ level: "busy", label: phase }), ` Rollout in progress: ${change.description}. ${message ?? ""}`),
    h("ul", { class: "items" }, machines.map(machine)),
  ];
}

function pluginItem({ name, version, requirement, nodeSelector }, machines) {
  const having = machines.filter(({ plugins }) => plugins[name] === version);
  const needing = machines.filter((machine) => machine.isControlPlane || !nodeSelector);
  const lacking = needing.filter((machine) => !having.includes(machine));
  const list = (found) => found.map((machine) => machine.name).join(", ") || "no machine";
  const details = [`From ${requirement}`, nodeSelector && `for nodes with ${nodeSelector}`, `on ${list(having)}`];
  if (lacking.length > 0) details.push(`not on ${list(lacking)}`);
  return item(lacking.length > 0 ? "busy" : "ok", version, name, details.filter(Boolean).join(", "));
}

function machineItem({ name, accepts, problem }) {
  if (!accepts) return item("idle", "Opted out", name, "It keeps the plugins that it has.");
  return problem ? item("bad", "Behind", name, problem) : null;
}

const item = (level, label, title, text) =>
  h("li", badge({ level, label }), h("div", h("strong", title), text && h("p", text)));
