// A node: its capacity, its pods, and what it runs on.

import { nodeStatus } from "../../cluster/status.js";
import { h } from "../../lib/dom.js";
import { MEASURES, quantity } from "../../lib/units.js";
import { nodeLoad, podColumns } from "../../widgets/columns.js";
import { meter } from "../../widgets/meter.js";
import { card, chips, facts } from "../../widgets/parts.js";
import { table } from "../../widgets/table.js";
import { detailsCard, historyCards } from "./generic.js";

export const NODE_VIEW = {
  status: nodeStatus,
  overview(scope, current) {
    const pods = scope.watch("pods", { fieldSelector: `spec.nodeName=${current().metadata.name}` });
    const load = nodeLoad(scope, pods);
    const columns = podColumns({ hasNamespace: true, hasNode: false });
    return [
      scope.live(() => h("div", { class: "columns" }, capacityCard(current(), load), detailsCard(current(), nodeFacts(current())))),
      card("Pods", table(scope, { sources: [pods], columns, sort: "Status", empty: "No pods run on this node." })),
      scope.live(() => historyCards(scope, current())),
    ];
  },
};

function capacityCard(node, load) {
  return card("Capacity", facts([
    ...MEASURES.map((measure) => [measure.title, meter(measure, load(node, measure.name))]),
    ["Pods", `${load(node).pods ?? "–"} of ${quantity(node.status?.allocatable?.pods)}`],
  ]));
}

function nodeFacts({ spec = {}, status: { addresses = [], nodeInfo = {} } = {} }) {
  return [
    ["Addresses", addresses.map(({ address }) => address).join(", ")],
    ["Pod CIDRs", spec.podCIDRs?.join(", ")],
    ["Taints", chips((spec.taints ?? []).map(({ key, value, effect }) => `${key}${value ? `=${value}` : ""}:${effect}`))],
    ["Version", nodeInfo.kubeletVersion],
    ["Runtime", nodeInfo.containerRuntimeVersion],
    ["System", [nodeInfo.osImage, nodeInfo.kernelVersion, nodeInfo.architecture].filter(Boolean).join(" · ")],
  ];
}
