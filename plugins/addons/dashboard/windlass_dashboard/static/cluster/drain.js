// Cordons a node and evicts its pods, as `kubectl drain --ignore-daemonsets` does.

import { sleep } from "../lib/timing.js";
import { count } from "../lib/units.js";
import { request, sendPatch } from "./api.js";
import { condition, isFinished } from "./status.js";
import { controllerOf } from "./relations.js";
import { pathOf, resource } from "./resources.js";

const RETRY_MILLISECONDS = 5000;

export function setUnschedulable(name, unschedulable) {
  return sendPatch(pathOf(resource("nodes"), { name }), { spec: { unschedulable } });
}

/** Return the pods that a drain evicts, and those among them that lose something. */
export function evictionPlan(pods) {
  const stays = (pod) =>
    controllerOf(pod)?.kind === "DaemonSet" || pod.metadata.annotations?.["kubernetes.io/config.mirror"];
  const evicted = pods.filter((pod) => !stays(pod));
  const running = evicted.filter((pod) => !isFinished(pod));
  return {
    evicted,
    unmanaged: running.filter((pod) => !controllerOf(pod)),
    withLocalData: running.filter(({ spec }) => spec.volumes?.some((volume) => volume.emptyDir)),
  };
}

/**
 * Evict the pods that the user has confirmed. One that a disruption budget protects is retried until the signal aborts.
 */
export async function drain(name, pods, signal, report) {
  await listClaims("?limit=1"); // without that right, stop before anything is changed
  await setUnschedulable(name, true);
  let remaining = pods;
  while (remaining.length > 0) {
    const blocked = [];
    for (const pod of remaining) {
      if (signal.aborted) return;
      const reason = await evict(pod);
      if (!reason) continue;
      blocked.push(pod);
      report(`Waiting to evict ${count(blocked.length, "pod")}. ${pod.metadata.name}: ${reason}`);
    }
    remaining = blocked;
    if (blocked.length > 0) await sleep(RETRY_MILLISECONDS, signal);
  }
  await checkUnsentWrites(name);
}

function listClaims(query = "") {
  return request(`/api/v1/persistentvolumeclaims${query}`).catch((error) => {
    if (error.code !== 403) throw error;
    throw new Error(`The node is not drained, because its files that are not uploaded cannot be checked: ${error.message}`);
  });
}

/** Throw if a claim reports files that only this node has. Its pods are evicted, but it must not be switched off. */
async function checkUnsentWrites(name) {
  const { items } = await listClaims();
  const reports = items.flatMap((claim) => {
    const unsent = condition(claim, `unsent.windlass.dev/${name}`);
    if (unsent?.status !== "True") return [];
    return [`Claim ${claim.metadata.namespace}/${claim.metadata.name}: ${unsent.message}`];
  });
  if (reports.length > 0) throw new Error(`The node is not drained yet. ${reports.join(" ")}`);
}

/** Return why the pod cannot be evicted yet, or nothing if it is evicted or gone. */
async function evict({ metadata: { name, namespace, uid } }) {
  const body = {
    apiVersion: "policy/v1",
    kind: "Eviction",
    metadata: { name, namespace },
    deleteOptions: { preconditions: { uid } },
  };
  try {
    await request(pathOf(resource("pods"), { name, namespace }, "eviction"), { method: "POST", body });
  } catch (error) {
    if (error.code === 429) return error.message;
    const isGone = error.code === 404 || (error.code === 409 && error.message.includes(uid));
    if (!isGone) throw error;
  }
}
