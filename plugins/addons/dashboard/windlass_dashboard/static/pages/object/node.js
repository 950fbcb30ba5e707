// A node: its capacity, its devices, its pods, and what it runs on.

import { objectHref } from "../../app/router.js";
import { resourceDevices, sliceDevices } from "../../cluster/devices.js";
import { nodeStatus } from "../../cluster/status.js";
import { h } from "../../lib/dom.js";
import { MEASURES, quantity } from "../../lib/units.js";
import { nodeLoad, podColumns } from "../../widgets/columns.js";
import { meter } from "../../widgets/meter.js";
import { badge, card, chips, facts, grid, link, muted } from "../../widgets/parts.js";
import { table } from "../../widgets/table.js";
import { detailsCard, historyCards } from "./generic.js";

const SLICES = "resourceslices.resource.k8s.io";
const CLAIMS = "resourceclaims.resource.k8s.io";

export const NODE_VIEW = {
  status: nodeStatus,
  overview(scope, current) {
    const pods = scope.watch("pods", { fieldSelector: `spec.nodeName=${current().metadata.name}` });
    const load = nodeLoad(scope, pods);
    const columns = podColumns({ hasNamespace: true, hasNode: false });
    return [
      scope.live(() =>
        h("div", { class: "columns" }, capacityCard(current(), load), detailsCard(current(), nodeFacts(current()))),
      ),
      scope.live(() => devicesCard(scope, current(), pods)),
      card("Pods", table(scope, { sources: [pods], columns, sort: "Status", empty: "No pods run on this node." })),
      scope.live(() => historyCards(scope, current())),
    ];
  },
};

function capacityCard(node, load) {
  return card(
    "Capacity",
    facts([
      ...MEASURES.map((measure) => [measure.title, meter(measure, load(node, measure.name))]),
      ["Pods", `${load(node).pods ?? "–"} of ${quantity(node.status?.allocatable?.pods)}`],
    ]),
  );
}

function devicesCard(scope, node, pods) {
  const slices = scope.watch(SLICES, { fieldSelector: `spec.nodeName=${node.metadata.name}` }).items;
  const claims = slices.length > 0 ? scope.watch(CLAIMS) : null;
  const claimed = sliceDevices(slices, claims?.items ?? []);
  const rows = [
    ...resourceDevices(node, pods.items).map((device) => deviceRow(device, true)),
    ...claimed.map((device) => deviceRow(device, claims.isLoaded)),
  ];
  return rows.length > 0 ? card("Devices", grid(["Resource", "Device", "Model", "Health", "Holders"], rows)) : null;
}

function deviceRow(device, areHoldersKnown) {
  const holders = device.holders.length > 0 ? device.holders.map(holderLine) : muted("Free");
  return [device.resource, device.id, device.model, health(device), areHoldersKnown ? holders : muted("Unknown")];
}

function health({ isHealthy, message }) {
  if (isHealthy === undefined) return badge({ level: "idle", label: "Unknown" });
  return isHealthy
    ? badge({ level: "ok", label: "Healthy" })
    : [badge({ level: "bad", label: "Unhealthy" }), " ", message];
}

function holderLine({ pod, text, note }) {
  const name = pod ? link(objectHref("pods", pod), `${pod.namespace}/${pod.name}`) : text;
  return h("div", [name, note && ` (${note})`]);
}

function nodeFacts({ spec = {}, status: { addresses = [], nodeInfo = {} } = {} }) {
  return [
    ["Addresses", addresses.map(({ address }) => address).join(", ")],
    ["Pod CIDRs", spec.podCIDRs?.join(", ")],
    [
      "Taints",
      chips((spec.taints ?? []).map(({ key, value, effect }) => `${key}${value ? `=${value}` : ""}:${effect}`)),
    ],
    ["Version", nodeInfo.kubeletVersion],
    ["Runtime", nodeInfo.containerRuntimeVersion],
    ["System", [nodeInfo.osImage, nodeInfo.kernelVersion, nodeInfo.architecture].filter(Boolean).join(" · ")],
  ];
}
