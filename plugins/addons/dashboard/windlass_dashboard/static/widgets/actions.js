// The buttons that change an object. Each asks for confirmation, and is disabled without the permission.

import { objectHref } from "../app/router.js";
import { request } from "../cluster/api.js";
import { runNow } from "../cluster/cronjobs.js";
import { drain, evictionPlan, setUnschedulable } from "../cluster/drain.js";
import { pathOf } from "../cluster/resources.js";
import { cancelRun, endOf, isCancelled, isRun } from "../cluster/runs.js";
import { h } from "../lib/dom.js";
import { count } from "../lib/units.js";
import { confirmAction } from "./dialog.js";
import { lossesOf, podLosses } from "./losses.js";
import { callout } from "./parts.js";
import { autoscalersIn, restart, scale } from "./rollouts.js";
import { lacks } from "./states.js";

const SCALABLE = ["deployments.apps", "statefulsets.apps", "replicasets.apps", "replicationcontrollers"];
const RESTARTABLE = ["deployments.apps", "statefulsets.apps", "daemonsets.apps"];

const isSettled = ({ isLoaded, error }) => Boolean(isLoaded || error);

export function actionButtons(scope, served, object) {
  const { id, verbs } = served;
  const { name, namespace } = object.metadata;
  const target = { scope, served, object, name: `${served.kind} ${namespace ? `${namespace}/` : ""}${name}` };
  const button = (label, verb, resource, describe, isReady = true) => {
    const isAllowed = scope.can(verb, resource, verb === "create" ? { namespace } : object.metadata);
    const title = isAllowed === false && lacks(verb, resource);
    const onclick = () => confirmAction({ title: `${label} ${target.name}?`, verb: label, ...describe(target) });
    return h("button", { key: label, disabled: !isAllowed || !isReady, title, onclick }, label);
  };
  const pods = id === "nodes" && podsOnNode(scope, name); // the dialog of a drain lists them
  return [
    SCALABLE.includes(id) && button("Scale", "patch", `${id}/scale`, scale, isSettled(autoscalersIn(scope, namespace))),
    RESTARTABLE.includes(id) && button("Restart", "patch", id, restart),
    id === "cronjobs.batch" && button("Run now", "create", "jobs.batch", runCronJob),
    isRun(object) && !endOf(object) && !isCancelled(object) && button("Cancel run", "patch", id, cancel),
    id === "nodes" && button(object.spec?.unschedulable ? "Uncordon" : "Cordon", "patch", id, cordon),
    id === "nodes" && button("Drain", "patch", id, drainNode, isSettled(pods)),
    verbs.includes("delete") && button("Delete", "delete", id, remove),
  ];
}

function runCronJob({ object, name }) {
  const active = object.status?.active?.length ?? 0;
  return {
    title: `Run ${name} now?`,
    body: [
      h("p", "This creates a Job from its template. The schedule and the concurrency policy do not apply."),
      active > 0 && callout("busy", `It already has ${count(active, "running Job")}.`),
    ],
    async run() {
      const job = await runNow(object);
      location.hash = objectHref("jobs.batch", job.metadata);
    },
  };
}

function cancel({ object }) {
  return {
    title: `Cancel the run ${object.metadata.name}?`,
    verb: "Stop the run",
    body: h("p", "Its programs are stopped. Its logs and files stay."),
    run: () => cancelRun(object),
  };
}

function cordon({ object }) {
  const isCordoned = Boolean(object.spec?.unschedulable);
  return {
    body: h(
      "p",
      isCordoned ? "New pods can be scheduled on it again." : "No new pods are scheduled on it. Its pods keep running.",
    ),
    run: () => setUnschedulable(object.metadata.name, !isCordoned),
  };
}

const podsOnNode = (scope, name) => scope.watch("pods", { fieldSelector: `spec.nodeName=${name}` });

function drainNode({ scope, object }) {
  const { items, error } = podsOnNode(scope, object.metadata.name);
  if (error) {
    return {
      body: callout("bad", `The node's pods cannot be listed: ${error.message}`),
      run: () => Promise.reject(error),
    };
  }
  const plan = evictionPlan(items);
  return {
    isDestructive: true,
    body: [
      h(
        "p",
        `This cordons the node and evicts ${count(plan.evicted.length, "pod")}, respecting disruption budgets. `,
        "DaemonSet pods and static pods stay.",
      ),
      podLosses(plan),
    ],
    run: ({ signal, report }) =>
      drain(object.metadata.name, plan.evicted, signal, (text) => report(callout("busy", text))),
  };
}

function remove({ served, object }) {
  // The UID protects a newer object of the same name.
  const body = { propagationPolicy: "Background", preconditions: { uid: object.metadata.uid } };
  return {
    isDestructive: true,
    body: lossesOf(served, object),
    run: () => request(pathOf(served, object.metadata), { method: "DELETE", body }),
  };
}
