// The buttons that change an object. Each asks for confirmation, and is disabled without the permission.

import { MERGE_PATCH, request } from "../cluster/api.js";
import { drain, evictionPlan, setUnschedulable } from "../cluster/drain.js";
import { controllerOf } from "../cluster/relations.js";
import { pathOf } from "../cluster/resources.js";
import { h } from "../lib/dom.js";
import { count } from "../lib/units.js";
import { confirmAction } from "./dialog.js";
import { callout } from "./parts.js";
import { lacks } from "./states.js";

const SCALABLE = ["deployments.apps", "statefulsets.apps", "replicasets.apps", "replicationcontrollers"];
const RESTARTABLE = ["deployments.apps", "statefulsets.apps", "daemonsets.apps"];

export function actionButtons(scope, served, object) {
  const { id, verbs } = served;
  const { name, namespace } = object.metadata;
  const target = { scope, served, object, name: `${served.kind} ${namespace ? `${namespace}/` : ""}${name}` };
  const button = (label, verb, resource, describe, isReady = true) => {
    const isAllowed = scope.can(verb, resource, object.metadata);
    const title = isAllowed === false && lacks(verb, resource);
    const onclick = () => confirmAction({ title: `${label} ${target.name}?`, verb: label, ...describe(target) });
    return h("button", { key: label, disabled: !isAllowed || !isReady, title, onclick }, label);
  };
  const pods = id === "nodes" && podsOnNode(scope, name); // the dialog of a drain lists them
  return [
    SCALABLE.includes(id) && button("Scale", "patch", `${id}/scale`, scale),
    RESTARTABLE.includes(id) && button("Restart", "patch", id, restart),
    id === "nodes" && button(object.spec?.unschedulable ? "Uncordon" : "Cordon", "patch", id, cordon),
    id === "nodes" && button("Drain", "patch", id, drainNode, Boolean(pods.isLoaded || pods.error)),
    verbs.includes("delete") && button("Delete", "delete", id, remove),
  ];
}

const patch = (path, body) => request(path, { method: "PATCH", type: MERGE_PATCH, body });

function scale({ served, object }) {
  const input = h("input", { type: "number", min: 0, step: 1, required: true, value: object.spec.replicas });
  return {
    body: h("label", { class: "field" }, `Replicas (now ${object.spec.replicas})`, input),
    run: () => patch(pathOf(served, object.metadata, "scale"), { spec: { replicas: input.valueAsNumber } }),
  };
}

function restart({ served, object }) {
  const annotations = { "kubectl.kubernetes.io/restartedAt": new Date().toISOString() };
  return {
    body: h("p", "All of its pods are replaced, according to its update strategy."),
    run: () => patch(pathOf(served, object.metadata), { spec: { template: { metadata: { annotations } } } }),
  };
}

function cordon({ object }) {
  const isCordoned = Boolean(object.spec?.unschedulable);
  return {
    body: h("p", isCordoned ? "New pods can be scheduled on it again." : "No new pods are scheduled on it. Its pods keep running."),
    run: () => setUnschedulable(object.metadata.name, !isCordoned),
  };
}

const podsOnNode = (scope, name) => scope.watch("pods", { fieldSelector: `spec.nodeName=${name}` });

function drainNode({ scope, object }) {
  const { items, error } = podsOnNode(scope, object.metadata.name);
  if (error) {
    return { body: callout("bad", `The node's pods cannot be listed: ${error.message}`), run: () => Promise.reject(error) };
  }
  const { evicted, unmanaged, withLocalData } = evictionPlan(items);
  const names = (some) => some.map(({ metadata }) => `${metadata.namespace}/${metadata.name}`).join(", ");
  return {
    isDestructive: true,
    body: [
      h("p", `This cordons the node and evicts ${count(evicted.length, "pod")}, respecting disruption budgets. `,
        "DaemonSet pods and static pods stay."),
      unmanaged.length > 0 && callout("busy", `No controller will recreate ${names(unmanaged)}.`),
      withLocalData.length > 0 && callout("busy", `The emptyDir data of ${names(withLocalData)} will be lost.`),
    ],
    run: ({ signal, report }) => drain(object.metadata.name, evicted, signal, (text) => report(callout("busy", text))),
  };
}

function remove({ served, object }) {
  const owner = controllerOf(object);
  // The UID protects a newer object of the same name.
  const body = { propagationPolicy: "Background", preconditions: { uid: object.metadata.uid } };
  const dependents = served.id === "namespaces" ? "Everything in the namespace is" : "Objects that it owns are";
  return {
    isDestructive: true,
    body: h("p", owner ? `${owner.kind} ${owner.name} may create a replacement.` : `${dependents} deleted too. This cannot be undone.`),
    run: () => request(pathOf(served, object.metadata), { method: "DELETE", body }),
  };
}
