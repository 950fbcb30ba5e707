// The Jobs that `windlass run` submits. The states are those of `windlass runs`.

import { request, sendPatch } from "./api.js";
import { pathOf, resource } from "./resources.js";

export const RUN_LABEL = "windlass.dev/run";
export const RUN_CONTAINER = "main";
const JOBS = "jobs.batch";
const CANCELLED = "windlass.dev/run-cancelled";
const FETCHED = "windlass.dev/run-fetched";
const LAUNCHER_NOTE = "windlass: ";
const KEEPS_FILES = ["windlass.dev/run-directory", "windlass.dev/run-output"];

const annotation = ({ metadata }, name) => metadata.annotations?.[name];
const conditionOf = (object, type, status = "True") =>
  object.status?.conditions?.find((condition) => condition.type === type && condition.status === status);

/** Return the state of the program's container, or that of an init container that keeps it from starting. */
function stateOf({ status }) {
  const blocking = status?.initContainerStatuses?.find(({ state }) => state?.waiting || state?.terminated?.exitCode);
  return (blocking ?? status?.containerStatuses?.find(({ name }) => name === RUN_CONTAINER))?.state ?? {};
}

export const isRun = ({ kind, metadata }) => kind === "Job" && metadata.labels?.[RUN_LABEL] === metadata.name;
export const isCancelled = (job) => annotation(job, CANCELLED) !== undefined;
export const commandOf = (job) => annotation(job, "windlass.dev/run-command") ?? "";
export const sizeOf = (job) => Number(annotation(job, CANCELLED)) || job.spec.completions || 1;
export const isArray = (job) => annotation(job, "windlass.dev/gang") === "false";

/** Return when a run ended, or undefined if it has not. */
export const endOf = (job) => (conditionOf(job, "Complete") ?? conditionOf(job, "Failed"))?.lastTransitionTime;

/** Return when an ended run is deleted with its files, or undefined. */
export function expiryOf(job) {
  const time = Date.parse(endOf(job)) + 1000 * job.spec.ttlSecondsAfterFinished;
  return Number.isNaN(time) ? undefined : new Date(time);
}

export const runsCommand = (verb, { metadata }) => `windlass runs ${verb} ${metadata.name} -n ${metadata.namespace}`;

/** Return {level, label, reason}. The reason says more if the run's `pods` are given. */
export function runStatus(job, pods = []) {
  if (isCancelled(job)) return { level: "idle", label: "Cancelled", reason: "" };
  const trials = isArray(job) ? `${job.status?.succeeded ?? 0} of ${sizeOf(job)} trials succeeded` : "";
  if (mayBeUnfinished(job, pods))
    return { level: "bad", label: "Failed", reason: "exited with 0 when it was evicted, and may be unfinished" };
  if (conditionOf(job, "Complete")) return { level: "idle", label: "Succeeded", reason: trials };
  if (conditionOf(job, "Failed")) return { level: "bad", label: "Failed", reason: trials || failureReason(job, pods) };
  const nodes = [...new Set(pods.filter((pod) => stateOf(pod).running).map(({ spec }) => spec.nodeName))].sort();
  if (nodes.length > 0) return { level: "ok", label: "Running", reason: trials || `on ${nodes.join(", ")}` };
  if (job.status?.ready > 0) return { level: "ok", label: "Running", reason: trials };
  return { level: "busy", label: "Waiting", reason: waitingReason(job, pods) || trials };
}

/** Without the launcher, nothing turns an interrupted program's exit code 0 into a failure. */
function mayBeUnfinished(job, pods) {
  if (!conditionOf(job, "Complete") || isArray(job) || annotation(job, "windlass.dev/run-launcher")) return false;
  return pods.some(
    (pod) =>
      pod.status?.phase === "Succeeded" && pod.metadata.deletionTimestamp && conditionOf(pod, "DisruptionTarget"),
  );
}

function failureReason(job, pods) {
  const failure = conditionOf(job, "Failed");
  const reasons = [failure.reason, ...pods.map(({ status }) => status?.reason)];
  if (reasons.includes("DeadlineExceeded")) return "stopped at its time limit";
  // An evicted attempt was repeated. Among ranks, the first failure causes the others.
  const exits = pods.filter((pod) => !conditionOf(pod, "DisruptionTarget")).map((pod) => stateOf(pod).terminated);
  const [first] = exits
    .filter((exit) => exit?.exitCode)
    .sort((a, b) => Date.parse(a.finishedAt) - Date.parse(b.finishedAt));
  if (!first) return failure.message ?? failure.reason;
  if (first.reason === "OOMKilled") return "killed for lack of memory";
  return first.message?.startsWith(LAUNCHER_NOTE)
    ? first.message.slice(LAUNCHER_NOTE.length)
    : `exited with ${first.exitCode}`;
}

function waitingReason(job, pods) {
  if (job.spec.suspend) return "its Job is suspended";
  const ofPods = pods.flatMap((pod) => [conditionOf(pod, "PodScheduled", "False"), stateOf(pod).waiting]);
  return [conditionOf(job, "Admitted", "False"), ...ofPods]
    .find((obstacle) => obstacle?.message)
    ?.message.split(" preemption: ")[0];
}

/** Return the {count, names} of the files that were fetched, or null. A malformed annotation counts as none. */
export function fetchedFiles(job) {
  try {
    const { count, names } = JSON.parse(annotation(job, FETCHED));
    return Number.isInteger(count) ? { count, names: names.map(String) } : null;
  } catch {
    return null;
  }
}

export const hasUnfetchedFiles = (job) =>
  KEEPS_FILES.some((name) => annotation(job, name) !== undefined) && !(endOf(job) && fetchedFiles(job));

/** Stop a run as `windlass runs cancel` does: a Job without completions ends, and keeps its files. */
export async function cancelRun({ metadata }) {
  const path = pathOf(resource(JOBS), metadata);
  const job = await request(path);
  if (endOf(job) || isCancelled(job)) throw new Error("The run has already ended.");
  const annotations = { [CANCELLED]: String(job.spec.completions) };
  const body = {
    metadata: { resourceVersion: job.metadata.resourceVersion, annotations },
    spec: { completions: 0, parallelism: 0, suspend: false },
  };
  try {
    await sendPatch(path, body);
  } catch (error) {
    if (error.code !== 409) throw error;
    await cancelRun(job);
  }
}
