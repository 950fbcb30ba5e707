// "Why here": the result of every scheduler filter and score on every node, from `windlass explain pod`.

import { objectHref } from "../../app/router.js";
import { call } from "../../cluster/gateway.js";
import { condition } from "../../cluster/status.js";
import { h } from "../../lib/dom.js";
import { badge, card, grid, link, muted, note } from "../../widgets/parts.js";
import { errorState, forbiddenState, lacks, loadingState } from "../../widgets/states.js";

const READ_BY_SCHEDULER = [
  "nodes",
  "pods",
  "namespaces",
  "persistentvolumes",
  "persistentvolumeclaims",
  "poddisruptionbudgets.policy",
  ...["storageclasses", "csinodes", "csidrivers", "csistoragecapacities"].map((plural) => `${plural}.storage.k8s.io`),
];
const MAX_NODES = 100;

export function explainTab(scope, current) {
  const unavailable = () => {
    const allowed = READ_BY_SCHEDULER.map((id) => scope.can("list", id));
    if (allowed.includes(undefined)) return loadingState();
    const denied = READ_BY_SCHEDULER.filter((_id, index) => !allowed[index]);
    return (
      denied.length > 0 &&
      forbiddenState(`An explanation reads the whole cluster, and ${lacks("list", denied.join(", "))}.`)
    );
  };
  return scope.once(unavailable, () => explanation(scope, current));
}

function explanation(scope, current) {
  const { namespace, name } = current().metadata;
  let result;
  let error;
  let running; // the AbortController of the request in flight
  let placement;
  let showsAll = false;
  const evaluate = async () => {
    running?.abort();
    running = new AbortController();
    const signal = AbortSignal.any([running.signal, scope.signal]);
    const outcome = await call(`/explain/${namespace}/${name}`, { signal }).then(
      (body) => ({ body }),
      (failure) => ({ body: null, failure }),
    );
    if (signal.aborted) return; // a newer request has replaced this one, or the user has left
    result = outcome.body;
    error = outcome.failure;
    running = null;
    scope.refresh();
  };
  scope.onChange(() => {
    const next = `${current().spec.nodeName}/${condition(current(), "PodScheduled")?.message}`;
    if (next !== placement) evaluate();
    placement = next;
  });
  const button = (label, action) =>
    h(
      "button",
      {
        disabled: Boolean(running),
        onclick: () => {
          action();
          scope.refresh();
        },
      },
      label,
    );
  return scope.live(() => {
    if (!result && running) return loadingState("Evaluating every node…");
    const nodes = result?.nodes.slice(0, showsAll ? Infinity : MAX_NODES) ?? [];
    return [
      h(
        "div",
        { class: "toolbar" },
        button(running ? "Evaluating…" : "Evaluate again", evaluate),
        result && h("span", result.summary[0].toUpperCase() + result.summary.slice(1)),
      ),
      error && errorState(error),
      nodes.length > 0 && [
        filtersCard(nodes, result.nodeName),
        scoresCard(
          nodes.filter(({ fits }) => fits),
          result.nodeName,
        ),
      ],
      result?.nodes.length > nodes.length &&
        h(
          "p",
          button(`Show all ${result.nodes.length} nodes`, () => (showsAll = true)),
        ),
    ];
  });
}

const nodeCell = (name, chosen) => [link(objectHref("nodes", { name }), name), name === chosen && muted(" (current)")];

function filtersCard(nodes, chosen) {
  const plugins = [...new Set(nodes.flatMap(({ reasons }) => reasons.map(({ plugin }) => plugin)))];
  const result = (node, plugin) => {
    const reasons = node.reasons.filter((rejection) => rejection.plugin === plugin).map(({ reason }) => reason);
    return reasons.length > 0 ? h("span", { class: "rejected" }, reasons.join("; ")) : muted("passed");
  };
  const row = (node) => [
    nodeCell(node.name, chosen),
    badge(node.fits ? { level: "ok", label: "Fits" } : { level: "bad", label: "Rejected" }),
    ...plugins.map((plugin) => result(node, plugin)),
  ];
  return card(
    "Filters",
    grid(["Node", "Result", ...plugins], nodes.map(row)),
    note(plugins.length > 0 ? "Filters that reject no node are not shown." : "Every node passes every filter."),
  );
}

function scoresCard(nodes, chosen) {
  if (nodes.length === 0) return null;
  const plugins = [...new Set(nodes.flatMap(({ scores }) => Object.keys(scores)))];
  const spread = (plugin) => {
    const values = nodes.map(({ scores }) => scores[plugin] ?? 0);
    return Math.max(...values) - Math.min(...values);
  };
  plugins.sort((a, b) => spread(b) - spread(a));
  const score = (value = 0, isDecisive = true) => (isDecisive ? value.toFixed(1) : muted(value.toFixed(1)));
  const row = (node) => [
    nodeCell(node.name, chosen),
    h("strong", score(node.score)),
    ...plugins.map((plugin) => score(node.scores[plugin], spread(plugin) > 0)),
  ];
  return card(
    "Scores",
    grid(["Node", "Total", ...plugins], nodes.map(row)),
    note("Weighted scores as of now; the highest total wins. The plugins that differ most come first."),
  );
}
