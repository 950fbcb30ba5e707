// The first page: what is wrong and why, then workloads, pods and nodes by status, and recent warnings.

import { href, objectHref } from "../app/router.js";
import { Diagnosis } from "../cluster/diagnosis.js";
import { WORKLOADS } from "../cluster/relations.js";
import { LEVELS, nodeStatus, podStatus, workloadStatus } from "../cluster/status.js";
import { h } from "../lib/dom.js";
import { MEASURES, count } from "../lib/units.js";
import { nodeLoad } from "../widgets/columns.js";
import { eventList } from "../widgets/events.js";
import { meter, shareBar } from "../widgets/meter.js";
import { badge, card, heading, link, muted, note } from "../widgets/parts.js";
import { diagnosisSummary } from "../widgets/problems.js";
import { emptyState, gapsNote, pendingState } from "../widgets/states.js";

const MAX_ITEMS = 8;
const LABELS = { bad: "failing", busy: "not ready", ok: "ready", idle: "inactive" };
const NODE_LABELS = { ...LABELS, busy: "limited" };

export function overviewPage(scope) {
  const { namespace } = scope;
  const diagnosis = new Diagnosis(scope, { namespace });
  const nodes = scope.watch("nodes");
  const pods = scope.watch("pods", { namespace });
  const workloads = WORKLOADS.map((id) => scope.watch(id, { namespace }));
  const warnings = scope.watch("events", { namespace, fieldSelector: "type=Warning" });
  const load = nodeLoad(scope, scope.watch("pods"));
  const withStatus = (sources, statusOf) =>
    sources.flatMap(({ items }) => items).map((object) => ({ object, ...(diagnosis.statusOf(object) ?? statusOf(object)) }));
  return [
    heading("Overview"),
    scope.live(() => diagnosisSummary(diagnosis, namespace)),
    scope.live(() => [
      h("div", { class: "columns three" },
        tile("Workloads", ["workloads"], workloads, withStatus(workloads, workloadStatus)),
        tile("Pods", ["r", "pods"], [pods], withStatus([pods], podStatus)),
        tile("Nodes", ["r", "nodes"], [nodes], withStatus([nodes], nodeStatus), NODE_LABELS)),
      card("Node capacity", pendingState(nodes) ?? nodeList(withStatus([nodes], nodeStatus), load)),
      card("Recent warnings", pendingState(warnings) ?? warningList(warnings.items)),
      gapsNote([pods, ...workloads]),
    ]),
  ];
}

function tile(title, segments, sources, assessed, labels = LABELS) {
  const byLevel = Map.groupBy(assessed, ({ level }) => level);
  const shares = LEVELS.map((level) => ({ level, label: labels[level], count: byLevel.get(level)?.length }));
  const isKnown = sources.some(({ isLoaded }) => isLoaded);
  const unknown = sources[0].error?.code === 403 ? "Not permitted" : sources[0].error ? "Unavailable" : "Loading…";
  return h("a", { class: "card tile", href: href(segments, { sort: "Status" }) },
    h("h2", title),
    h("strong", isKnown ? assessed.length.toLocaleString("en") : "–"),
    isKnown ? shareBar(shares, assessed.length) : muted(unknown));
}

function nodeList(nodes, load) {
  if (nodes.length === 0) return emptyState("No node has joined the cluster.");
  const urgency = ({ level }) => LEVELS.indexOf(level);
  const byName = (a, b) => a.object.metadata.name.localeCompare(b.object.metadata.name, "en", { numeric: true });
  const item = (node) => {
    const { metadata } = node.object;
    return h("li", { key: metadata.uid },
      h("div", link(objectHref("nodes", metadata), metadata.name), " ", node.level !== "ok" && badge(node)),
      MEASURES.map((measure) => h("div", { class: "measure" }, muted(measure.title), meter(measure, load(node.object, measure.name)))));
  };
  return [
    h("ul", { class: "items nodes" }, nodes.toSorted((a, b) => urgency(a) - urgency(b) || byName(a, b)).slice(0, MAX_ITEMS).map(item)),
    nodes.length > MAX_ITEMS && note(link(href(["r", "nodes"]), `All ${count(nodes.length, "node")}`)),
  ];
}

function warningList(events) {
  if (events.length === 0) return emptyState("No recent warnings.");
  return [
    eventList(events, { limit: MAX_ITEMS, hasSubject: true }),
    events.length > MAX_ITEMS && note(link(href(["r", "events"], { q: "warning" }), `All ${count(events.length, "warning")}`)),
  ];
}
