// The status that an object reports about itself, as {level, label}: what `kubectl get` shows, with a color.
//
// Nothing here decides whether an object has a problem, or why. The server does that; see diagnosis.js.

import { isCancelled } from "./runs.js";

/** The levels, most urgent first. */
export const LEVELS = ["bad", "busy", "ok", "idle"];

const STARTING = ["ContainerCreating", "PodInitializing"];
const PRESSURES = ["MemoryPressure", "DiskPressure", "PIDPressure", "NetworkUnavailable"];
const PHASE_LEVELS = new Map([
  ["Bound", "ok"],
  ["Active", "ok"],
  ["Available", "ok"],
  ["Pending", "busy"],
  ["Terminating", "busy"],
  ["Lost", "bad"],
  ["Failed", "bad"],
]);

const shown = (level, label) => ({ level, label });

export const condition = (object, type) => object.status?.conditions?.find((entry) => entry.type === type);
const isTrue = (object, type) => condition(object, type)?.status === "True";

export const isFinished = (pod) => ["Succeeded", "Failed"].includes(pod.status?.phase);
export const containerStatuses = ({ status = {} }) => [
  ...(status.initContainerStatuses ?? []),
  ...(status.containerStatuses ?? []),
];

export const phaseStatus = (phase) => shown(PHASE_LEVELS.get(phase) ?? "idle", phase);

export function containerStatus(status) {
  const { waiting, running, terminated } = status?.state ?? {};
  if (running) return status.ready ? shown("ok", "Running") : shown("busy", "Not ready");
  if (terminated?.exitCode === 0) return shown("idle", "Completed");
  if (terminated) return shown("bad", terminated.reason ?? "Error");
  if (!waiting?.reason) return shown("busy", "Waiting");
  return shown(STARTING.includes(waiting.reason) ? "busy" : "bad", waiting.reason);
}

export function podStatus(pod) {
  const { phase = "Pending", reason } = pod.status ?? {};
  if (pod.metadata.deletionTimestamp) return shown("busy", "Terminating");
  if (phase === "Succeeded") return shown("idle", "Completed");
  if (phase === "Failed" && reason) return shown("bad", reason);
  if (phase !== "Failed" && isTrue(pod, "windlass.dev/UnsentWrites")) return shown("bad", "WaitingForUpload");
  if (condition(pod, "PodScheduled")?.reason === "Unschedulable") return shown("bad", "Pending");
  const containers = containerStatuses(pod).map(containerStatus);
  const failing = containers.find(({ level }) => level === "bad");
  if (failing) return failing;
  if (phase === "Failed" || phase === "Unknown") return shown("bad", phase);
  if (isTrue(pod, "Ready")) return shown("ok", "Running");
  if (phase === "Running") return shown("busy", "Not ready");
  return containers.find(({ level }) => level === "busy") ?? shown("busy", phase);
}

export function nodeStatus(node) {
  if (!isTrue(node, "Ready")) return shown("bad", "NotReady");
  const pressure = PRESSURES.find((type) => isTrue(node, type));
  if (pressure) return shown("bad", pressure);
  return node.spec?.unschedulable ? shown("busy", "Cordoned") : shown("ok", "Ready");
}

/** Return how many pods a workload wants, and how many are up to date, ready, and exist. */
export function replicasOf({ kind, spec = {}, status = {} }) {
  const [desired = 0, updated = 0, ready = 0, current = 0] = {
    DaemonSet: [
      status.desiredNumberScheduled,
      status.updatedNumberScheduled,
      status.numberReady,
      status.currentNumberScheduled,
    ],
    ReplicaSet: [spec.replicas, status.replicas, status.readyReplicas, status.replicas],
    Job: [spec.completions ?? 1, status.succeeded, status.succeeded, status.active],
  }[kind] ?? [spec.replicas, status.updatedReplicas, status.readyReplicas, status.replicas];
  return { desired, updated, ready, current };
}

export function workloadStatus(workload) {
  const { kind, metadata, spec = {}, status = {} } = workload;
  if (metadata.deletionTimestamp) return shown("busy", "Terminating");
  if (spec.suspend) return shown("idle", "Suspended");
  if (spec.paused) return shown("idle", "Paused");
  if (kind === "CronJob") return shown("ok", status.active?.length ? "Running" : "Scheduled");
  if (kind === "Job") return jobStatus(workload);
  const { desired, current } = replicasOf(workload);
  if (desired === 0 && current === 0) return shown("idle", "No replicas");
  return isRolledOut(workload) ? shown("ok", "Ready") : shown("busy", "Progressing");
}

function isRolledOut(workload) {
  const { metadata, spec, status = {} } = workload;
  const { desired, updated, ready, current } = replicasOf(workload);
  const keepsOldPods = spec.updateStrategy?.type === "OnDelete" || spec.updateStrategy?.rollingUpdate?.partition > 0;
  if (status.observedGeneration < metadata.generation) return false;
  return ready >= desired && current <= desired && (keepsOldPods || updated >= desired);
}

function jobStatus(job) {
  if (isCancelled(job)) return shown("idle", "Cancelled");
  if (isTrue(job, "Complete")) return shown("idle", "Complete");
  if (isTrue(job, "Failed")) return shown("bad", "Failed");
  const isQueued = "windlass.dev/awaits-admission" in (job.metadata.annotations ?? {}) && !isTrue(job, "Admitted");
  return shown("busy", isQueued ? "Queued" : "Running");
}
