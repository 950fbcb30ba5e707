// A pod: its containers, usage and placement.

import { objectHref } from "../../app/router.js";
import { containerStatus, containerStatuses, isFinished, podStatus } from "../../cluster/status.js";
import { claimsOf } from "../../cluster/relations.js";
import { podRequest, podUsage } from "../../cluster/usage.js";
import { h } from "../../lib/dom.js";
import { MEASURES } from "../../lib/units.js";
import { age, badge, card, grid, link, muted } from "../../widgets/parts.js";
import { plot } from "../../widgets/plot.js";
import { emptyState, errorState, loadingState } from "../../widgets/states.js";
import { detailsCard, historyCards } from "../object/generic.js";
import { explainTab } from "./explain.js";
import { logsTab } from "./logs.js";
import { terminalTab } from "./terminal.js";

export const POD_VIEW = {
  status: podStatus,
  tabs: [
    { id: "logs", title: "Logs", build: logsTab },
    { id: "terminal", title: "Terminal", build: terminalTab },
    { id: "why", title: "Why here", build: explainTab },
  ],
  overview(scope, current) {
    let usage;
    return scope.live(() => {
      const pod = current();
      if (pod.status?.phase === "Running") usage ??= podUsage(scope, pod.metadata);
      return [
        containersCard(pod),
        h("div", { class: "columns" }, detailsCard(pod, podFacts(pod)), card("Usage", usagePlots(pod, usage))),
        historyCards(scope, pod),
      ];
    });
  },
};

function podFacts(pod) {
  const {
    metadata: { namespace },
    spec,
    status = {},
  } = pod;
  return [
    ["Node", spec.nodeName && link(objectHref("nodes", { name: spec.nodeName }), spec.nodeName)],
    ["IP", status.podIPs?.map(({ ip }) => ip).join(", ")],
    ["QoS class", status.qosClass],
    ["Service account", spec.serviceAccountName],
    [
      "Volumes",
      claimsOf(pod).map((name) => h("div", link(objectHref("persistentvolumeclaims", { namespace, name }), name))),
    ],
  ];
}

function containersCard(pod) {
  const row =
    (isInit) =>
    ({ name, image, resources = {} }) => {
      const status = containerStatuses(pod).find((entry) => entry.name === name);
      const last = status?.lastState?.terminated;
      const amount = (measure) => `${resources.requests?.[measure] ?? "–"} / ${resources.limits?.[measure] ?? "–"}`;
      return [
        [link(objectHref("pods", pod.metadata, { tab: "logs", container: name }), name), isInit && muted(" init")],
        badge(containerStatus(status)),
        image,
        [
          status?.restartCount ?? 0,
          last && muted(` (${last.reason ?? "exit"} ${last.exitCode}, `, age(last.finishedAt), " ago)"),
        ],
        amount("cpu"),
        amount("memory"),
      ];
    };
  return card(
    "Containers",
    grid(
      ["Name", "State", "Image", "Restarts", "CPU request / limit", "Memory request / limit"],
      [...(pod.spec.initContainers ?? []).map(row(true)), ...pod.spec.containers.map(row(false))],
    ),
  );
}

function usagePlots(pod, usage) {
  if (usage?.samples.length > 0)
    return MEASURES.map((measure) => plot(measure, usage.samples, podRequest(pod, measure.name)));
  if (!usage || isFinished(pod)) return emptyState("The pod is not running.");
  return usage.error && usage.error.code !== 404
    ? errorState(usage.error)
    : loadingState("Waiting for the first measurement…");
}
