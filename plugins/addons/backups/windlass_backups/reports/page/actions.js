// The buttons. They create the same objects as `windlass volumes backup` and `windlass volumes restore --backup`.

import { bytes, callout, confirmAction, h, request } from "/static/sdk.js";
import {
  BACKUPS,
  CLAIMS,
  GROUP,
  MOVES,
  REPOSITORIES,
  isFinished,
  isGood,
  isTemporary,
  otherWriter,
  timeOf,
} from "./model.js";

const API_VERSION = `${GROUP}/v1`;

const create = (prefix, plural, body) =>
  request(`${prefix}/namespaces/${body.metadata.namespace}/${plural}`, { method: "POST", body });

function createTask(kind, { namespace, name }, spec) {
  const metadata = { generateName: `${name}-`, namespace };
  const body = { apiVersion: API_VERSION, kind, metadata, spec: { claimName: name, ...spec } };
  return create(`/apis/${API_VERSION}`, `${kind.toLowerCase()}s`, body);
}

/** Return a button that creates a `resource`. It is disabled without that permission, or if there is an `obstacle`. */
function button(scope, { metadata: { namespace } }, { label, resource, obstacle, describe }) {
  const isAllowed = scope.can("create", resource, { namespace });
  const title = (isAllowed === false && `You may not create ${resource}`) || obstacle;
  const onclick = () => confirmAction({ verb: label, ...describe() });
  return h("button", { key: label, disabled: !isAllowed || Boolean(title), title, onclick }, label);
}

const isGone = ({ error }) => error?.code === 404;

/**
 * Return why no claim can be backed up, or nothing. A tenant cannot list repositories, and gets the API server's error.
 */
export function clusterObstacle(scope, backups) {
  const repositories = scope.watch(REPOSITORIES);
  if (isGone(backups))
    return "This cluster does not serve backups. The page Plugins shows whether windlass-backups is blocked.";
  if (!repositories.isLoaded || repositories.items.length > 0) return undefined;
  return "Backups need a repository. An administrator can add one with “windlass volumes repository add”.";
}

function claimObstacle({ claim }) {
  if (!claim || claim.metadata.deletionTimestamp) return "The claim is deleted";
  return claim.status?.phase !== "Bound" && "The claim has no volume yet";
}

export function backUpButton(scope, history, backups) {
  const obstacle = clusterObstacle(scope, backups) || claimObstacle(history);
  const describe = () => backUp(history, scope.watch(REPOSITORIES).items);
  return button(scope, history, { label: "Back up now", resource: BACKUPS, obstacle, describe });
}

export function restoreButtons(scope, history, backup) {
  if (!isGood(backup)) return null;
  return [
    button(scope, history, { label: "Restore", resource: CLAIMS, describe: () => restore(history, backup) }),
    button(scope, history, {
      label: "Roll back",
      resource: MOVES,
      obstacle: claimObstacle(history),
      describe: () => rollBack(history, backup),
    }),
  ];
}

function backUp({ key, metadata, backups }, repositories) {
  const names = repositories.map((repository) => repository.metadata.name).sort();
  const select = h(
    "select",
    h("option", { value: "" }, "The oldest that this namespace may use"),
    names.map((name) => h("option", name)),
  );
  return {
    title: `Back up claim ${key}?`,
    body: [
      h("p", "Its workloads keep running. If its volume has no snapshots, their containers are paused briefly."),
      names.length > 1 && h("label", { class: "field" }, "Repository", select),
      !backups.every(isFinished) && callout("busy", "An earlier backup of this claim has not finished."),
    ],
    run: () => createTask("VolumeBackup", metadata, select.value ? { repository: select.value } : {}),
  };
}

/** Return which backup is used, and why it may not be the one that the user expects. */
function summary({ claim }, backup) {
  const { sizeBytes, claim: former } = backup.status;
  const isReplacement =
    claim && (claim.spec.dataSourceRef?.apiGroup === GROUP || claim.metadata.annotations?.[`${GROUP}/moved-from`]);
  return [
    h(
      "p",
      `Backup ${backup.metadata.name} was taken on ${new Date(timeOf(backup)).toLocaleString()}, ` +
        `and has ${bytes(sizeBytes ?? 0)}.`,
    ),
    !sizeBytes && callout("bad", "This backup is empty."),
    otherWriter(backup) && callout("busy", `Another cluster, ${otherWriter(backup)}, wrote this backup.`),
    claim &&
      claim.metadata.uid !== former?.uid &&
      !isReplacement &&
      callout("busy", "The claim was deleted and created again. This backup is of the deleted claim."),
  ];
}

function restore(history, backup) {
  const { name } = history.metadata;
  const input = h("input", { required: true, spellcheck: "false", value: history.claim ? `${name}-restored` : name });
  const run = () => {
    const target = input.value.trim();
    return create("/api/v1", CLAIMS, newClaim(backup, target)).catch((error) => {
      throw error.reason === "AlreadyExists"
        ? new Error(`Claim ${target} exists, and was not changed. Enter another name.`)
        : error;
    });
  };
  return {
    title: `Restore claim ${history.key} into a new claim?`,
    body: [
      summary(history, backup),
      h(
        "p",
        history.claim
          ? `Claim ${name} and its workloads are not changed. ` +
              "To use the restored data, mount the new claim in a workload."
          : "No existing claim is changed. " +
              `If you keep the name ${name}, the workloads that mount it start with the restored data.`,
      ),
      h("label", { class: "field" }, "Name of the new claim", input),
    ],
    run,
  };
}

function newClaim(backup, name) {
  const { labels, accessModes, volumeMode, storage, storageClassName, dockerVolume } = backup.status.claim;
  // Under another name, the claim must neither pass for the original by its labels, nor take its Docker volume.
  const hasOriginalName = name === backup.spec.claimName;
  const annotations = { [`${GROUP}/restore-now`]: "true" };
  if (hasOriginalName && dockerVolume) {
    annotations["windlass.dev/docker-volume-request"] = dockerVolume;
    annotations["windlass.dev/move-into-docker"] = "true";
  }
  return {
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: {
      name,
      namespace: backup.metadata.namespace,
      annotations,
      ...(hasOriginalName && { labels }),
    },
    spec: {
      accessModes,
      resources: { requests: { storage } },
      dataSourceRef: { apiGroup: GROUP, kind: "VolumeBackup", name: backup.metadata.name },
      ...(storageClassName && { storageClassName }),
      ...(volumeMode && { volumeMode }),
    },
  };
}

function rollBack(history, backup) {
  const { name } = history.metadata;
  const input = h("input", { required: true, spellcheck: "false", autocomplete: "off" });
  const run = async () => {
    if (input.value.trim() !== name) throw new Error(`Nothing was changed. To confirm, enter ${name}.`);
    await createTask("VolumeMove", history.metadata, { backupName: backup.metadata.name });
  };
  const body = affectedPods(history.metadata).then((pods) => [
    summary(history, backup),
    callout(
      "bad",
      `Claim ${name} gets a new volume with the data of this backup. ` +
        "Its workloads no longer see what they wrote since.",
    ),
    pods,
    h(
      "p",
      "The present volume is kept until you run “windlass volumes discard”. " +
        "If you may want to undo the rollback, back up the claim first.",
    ),
    h("label", { class: "field" }, "To confirm, enter the claim's name", input),
  ]);
  return { title: `Roll back claim ${history.key}?`, isDestructive: true, body, run };
}

/** Return what a rollback does to the pods that use a claim. */
async function affectedPods({ namespace, name }) {
  const effect = "Once the new volume is filled, these pods are stopped and replaced";
  let all;
  try {
    all = (await request(`/api/v1/namespaces/${namespace}/pods`)).items;
  } catch (error) {
    return callout("busy", `The pods that use the claim cannot be listed (${error.message}). ${effect}.`);
  }
  const pods = all.filter(
    (pod) =>
      !isFinished(pod) &&
      !isTemporary(pod) &&
      pod.spec.volumes?.some((volume) => volume.persistentVolumeClaim?.claimName === name),
  );
  const bare = pods.filter(({ metadata }) => !metadata.ownerReferences?.some(({ controller }) => controller));
  const namesOf = (some) => some.map(({ metadata }) => metadata.name).join(", ");
  return [
    h("p", pods.length > 0 ? `${effect}: ${namesOf(pods)}.` : "No pod uses the claim now."),
    bare.length > 0 &&
      callout(
        "bad",
        `The rollback fails while these pods exist, because no controller would replace them: ${namesOf(bare)}.`,
      ),
  ];
}
