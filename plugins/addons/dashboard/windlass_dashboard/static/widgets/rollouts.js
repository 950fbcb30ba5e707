// The dialogs that scale and restart a workload. They name whatever keeps the action from having its usual effect.

import { objectHref } from "../app/router.js";
import { sendPatch } from "../cluster/api.js";
import { closedGate } from "../cluster/gates.js";
import { controllerOf } from "../cluster/relations.js";
import { pathOf } from "../cluster/resources.js";
import { h } from "../lib/dom.js";
import { callout, link, note, prose } from "./parts.js";

const AUTOSCALERS = "horizontalpodautoscalers.autoscaling";

export const autoscalersIn = (scope, namespace) => scope.watch(AUTOSCALERS, { namespace });

export function scale({ scope, served, object }) {
  const { replicas, persistentVolumeClaimRetentionPolicy: retention } = object.spec;
  const input = h("input", { type: "number", min: 0, step: 1, required: true, value: replicas });
  const owner = controllerOf(object);
  return {
    body: [
      h("label", { class: "field" }, `Replicas (now ${replicas})`, input),
      autoscalerNotes(autoscalersIn(scope, object.metadata.namespace), object),
      owner &&
        callout("busy", `${owner.kind} ${owner.name} controls it, and may set the number back. Change that one.`),
      retention?.whenScaled === "Delete" && callout("bad", "Scaling down deletes the claims of the removed pods."),
    ],
    run: () => sendPatch(pathOf(served, object.metadata, "scale"), { spec: { replicas: input.valueAsNumber } }),
  };
}

function autoscalerNotes({ items, isLoaded, error }, { kind, metadata }) {
  if (!isLoaded) return error.code !== 404 && note(`An autoscaler may override the number. ${error.message}`);
  const isOwn = ({ spec: { scaleTargetRef: target } }) => target.kind === kind && target.name === metadata.name;
  const warning = ({ metadata: autoscaler, spec: { minReplicas = 1, maxReplicas } }) =>
    callout(
      "busy",
      `The autoscaler ${autoscaler.name} overrides this number with one from ${minReplicas} to ${maxReplicas}. `,
      minReplicas > 0 && "Only 0 stays, and turns autoscaling off. ",
      link(objectHref(AUTOSCALERS, autoscaler, { tab: "edit" }), "Edit its limits"),
      " instead.",
    );
  return items.filter(isOwn).map(warning);
}

export function restart({ served, object }) {
  const { namespace, name } = object.metadata;
  const gate = closedGate(object);
  if (gate?.hasFailed) {
    return {
      body: callout("bad", `Its last change cannot be rolled out: ${gate.reason}`),
      run: () => Promise.reject(new Error("Fix that and apply it again, or roll back under Revisions. Then restart.")),
    };
  }
  if (object.spec.paused) {
    const resume = `windlass rollout resume deployment/${name} -n ${namespace}`;
    return {
      body: callout("bad", prose(`Its rollout is paused, so no pod would be replaced. First run \`${resume}\`.`)),
      run: () => Promise.reject(new Error("Nothing was changed. Resume the rollout, and then restart.")),
    };
  }
  const annotations = { "kubectl.kubernetes.io/restartedAt": new Date().toISOString() };
  return {
    body: [
      h("p", rolloutNote(object)),
      gate && callout("busy", `The restart waits with its last change: ${gate.reason}`),
    ],
    run: () => sendPatch(pathOf(served, object.metadata), { spec: { template: { metadata: { annotations } } } }),
  };
}

/** Return what a change of its template does to a workload's pods. */
export function rolloutNote({ spec }) {
  const partition = spec.updateStrategy?.rollingUpdate?.partition;
  if (spec.replicas === 0) return "It is scaled to 0, so it has no pods to replace.";
  if (spec.paused) return "The rollout is paused, so its pods are replaced only after you resume it.";
  if (spec.updateStrategy?.type === "OnDelete") return "With OnDelete, a pod is replaced only when you delete it.";
  if (partition > 0) return `With its partition of ${partition}, the first ${partition} of its pods are not replaced.`;
  if (spec.strategy?.type === "Recreate") return "All of its pods stop, and then new ones start.";
  return "All of its pods are replaced, according to its update strategy.";
}
