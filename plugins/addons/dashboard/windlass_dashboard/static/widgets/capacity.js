// The capacity of the whole cluster, and of each node. The nodes are those of `watchCapacity`.

import { href, objectHref } from "../app/router.js";
import { isDevice, totalOf, usedOf } from "../cluster/capacity.js";
import { LEVELS } from "../cluster/status.js";
import { h } from "../lib/dom.js";
import { MEASURES, count, deviceTitle, rounded } from "../lib/units.js";
import { meter, shareBar } from "./meter.js";
import { badge, link, muted, note } from "./parts.js";
import { emptyState } from "./states.js";

const MAX_NODES = 8;

function deviceMeasures(nodes) {
  const names = [...new Set(nodes.flatMap(({ amounts }) => Object.keys(amounts)))].filter(isDevice).sort();
  return names.map((name) => ({ name, title: deviceTitle(name, names), format: rounded }));
}

/** Return a tile for each kind of device, for CPU and for memory. */
export function capacityTiles(nodes) {
  return [...deviceMeasures(nodes), ...MEASURES].map(({ name, title, format }) => {
    const { total, free, requested, unavailable } = totalOf(nodes, name);
    const used = usedOf(nodes, name);
    const shares = [
      { level: "series-0", label: "requested", count: requested },
      { level: "idle", label: "unavailable", count: unavailable },
    ];
    // A device is held by the pod that requests it. Pods can use more CPU and memory than they request, or less.
    const remaining = isDevice(name) ? `free of ${format(total)}` : "unrequested";
    const usage = used === undefined ? `${format(total)} in total` : `${format(used)} of ${format(total)} in use`;
    return h(
      "section",
      { key: name, class: "card tile", "aria-label": title },
      h("h2", title),
      h("strong", Number.isNaN(free) ? format(total) : [format(free), " ", h("small", remaining)]),
      shareBar(shares, total, format),
      !isDevice(name) && h("div", { class: "legend" }, usage),
    );
  });
}

export function nodeList(nodes) {
  if (nodes.length === 0) return emptyState("No node has joined the cluster.");
  const devices = deviceMeasures(nodes);
  const urgency = ({ level }) => LEVELS.indexOf(level);
  const byName = (a, b) => a.name.localeCompare(b.name, "en", { numeric: true });
  const item = (node) =>
    h(
      "li",
      { key: node.name },
      h("div", link(objectHref("nodes", node), node.name), " ", node.level !== "ok" && badge(node)),
      MEASURES.map((measure) =>
        h(
          "div",
          { class: "measure" },
          muted(measure.title),
          meter(measure, node.amounts[measure.name] ?? { total: 0 }),
        ),
      ),
      devices.length > 0 &&
        h(
          "div",
          devices.map((device) => freeDevices(node, device)),
        ),
    );
  return [
    h(
      "ul",
      { class: devices.length > 0 ? "items nodes devices" : "items nodes" },
      nodes
        .toSorted((a, b) => urgency(a) - urgency(b) || byName(a, b))
        .slice(0, MAX_NODES)
        .map(item),
    ),
    nodes.length > MAX_NODES && note(link(href(["r", "nodes"]), `All ${count(nodes.length, "node")}`)),
  ];
}

function freeDevices(node, { name, title }) {
  const { total, free } = totalOf([node], name);
  return total > 0 && note(Number.isNaN(free) ? `${total} ${title}` : `${rounded(free)} of ${total} ${title} free`);
}
