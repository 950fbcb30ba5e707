// The state of claims, backups and restores. It agrees with ordering.py and wording.py.

import { bytes } from "/static/sdk.js";

export const GROUP = "backup.windlass.dev";
export const CLAIMS = "persistentvolumeclaims";
export const BACKUPS = `volumebackups.${GROUP}`;
export const RESTORES = `volumerestores.${GROUP}`;
export const MOVES = `volumemoves.${GROUP}`;
export const REPOSITORIES = `backuprepositories.${GROUP}`;

export const phaseOf = ({ status }) => status?.phase ?? "Pending";
export const isGood = (task) => phaseOf(task) === "Succeeded";
export const isFinished = (task) => ["Succeeded", "Failed"].includes(phaseOf(task));
export const isTemporary = ({ metadata }) => `${GROUP}/temporary` in (metadata.labels ?? {});
export const otherWriter = ({ metadata }) => metadata.annotations?.[`${GROUP}/other-writer`];

export const timeOf = (backup) =>
  (isGood(backup) ? backup.status.pointInTime : backup.status?.completionTime) ?? backup.metadata.creationTimestamp;

/** Return a backup's place in its claim's history. The sequence number is right even if a clock was wrong. */
export const orderOf = (backup) => backup.status?.sequence || Date.parse(timeOf(backup)) / 1000;

/**
 * Return a history for each claim name: `metadata`, the `claim` unless it is deleted, and its `backups`, newest first.
 */
export function histories(claims, backups) {
  const found = new Map();
  const historyOf = (namespace, name) => {
    const key = `${namespace}/${name}`;
    if (!found.has(key)) found.set(key, { key, metadata: { namespace, name }, backups: [] });
    return found.get(key);
  };
  for (const claim of claims.filter((candidate) => !isTemporary(candidate))) {
    historyOf(claim.metadata.namespace, claim.metadata.name).claim = claim;
  }
  const newestFirst = (a, b) => orderOf(b) - orderOf(a) || b.metadata.resourceVersion - a.metadata.resourceVersion;
  for (const backup of backups.toSorted(newestFirst)) {
    historyOf(backup.metadata.namespace, backup.spec.claimName).backups.push(backup);
  }
  return [...found.values()];
}

export const lastGood = ({ backups }) =>
  backups.find((backup) => isGood(backup) && !otherWriter(backup)) ?? backups.find(isGood);

/**
 * Return the `level` and `label` of a backup, a restore or a move, and its `detail`: the progress, or why it waits or
 * failed.
 */
export function stateOf(task) {
  const { node, progress, message } = task.status ?? {};
  const label = phaseOf(task);
  const done = progress?.totalBytes && `${bytes(progress.bytesDone ?? 0)} of ${bytes(progress.totalBytes)}`;
  const waiting = label === "Pending" && !message && "waiting for the manager";
  const details = isFinished(task) ? [message] : [done, node && `on node ${node}`, message, waiting];
  return {
    level: { Succeeded: "ok", Failed: "bad" }[label] ?? "busy",
    label,
    detail: details.filter(Boolean).join(", "),
  };
}

/** Return the state of a claim that is created from a backup. It has its data only once it is bound. */
export function restoreState(claim, restores) {
  if (claim.status?.phase === "Bound") return { level: "ok", label: "Restored", detail: "" };
  // A task with another owner belongs to an earlier claim of this name.
  const task =
    restores.find(({ metadata }) => metadata.ownerReferences?.some(({ uid }) => uid === claim.metadata.uid)) ?? {};
  if (isGood(task)) return { level: "busy", label: "Binding", detail: "" };
  const state = stateOf(task);
  if (state.level !== "bad") return state;
  return { ...state, detail: `${state.detail} (The claim stays Pending. Delete it to stop further attempts.)` };
}

export function moveState(move) {
  if (!isGood(move)) return stateOf(move);
  const kept = move.status.volumes.map(({ oldVolume }) => oldVolume).join(" ");
  return {
    level: "ok",
    label: "Rolled back",
    detail: `The old copy is kept until you run “windlass volumes discard ${kept}”.`,
  };
}
