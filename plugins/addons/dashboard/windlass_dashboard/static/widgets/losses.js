// What is lost when an object is deleted, for the dialog that asks for confirmation.

import { request } from "../cluster/api.js";
import { evictionPlan } from "../cluster/drain.js";
import { claimsOf, controllerOf } from "../cluster/relations.js";
import { pathOf, resource } from "../cluster/resources.js";
import { RUN_LABEL, hasUnfetchedFiles, runsCommand } from "../cluster/runs.js";
import { isFinished } from "../cluster/status.js";
import { h } from "../lib/dom.js";
import { count } from "../lib/units.js";
import { callout, namesOf } from "./parts.js";

const HOSTNAME = "kubernetes.io/hostname";
const UNLESS_RETAINED = "The data is lost, unless a volume's reclaim policy is Retain.";
const LOSSES = new Map(
  Object.entries({
    persistentvolumeclaims: (claim) => [
      checked("its run", resultsIn(claim)),
      checked("its volume", volumeLoss(claim)),
      checked("its pods", claimUsers(claim)),
    ],
    persistentvolumes: (volume) => [dataLoss(volume), boundClaim(volume)],
    nodes: (node) => [revocation(), checked("its pods", nodePods(node)), checked("its volumes", nodeVolumes(node))],
    namespaces: (namespace) => [
      h("p", "Everything in the namespace is deleted too."),
      checked("its claims", namespaceClaims(namespace)),
      checked("its runs", namespaceRuns(namespace)),
    ],
    "jobs.batch": (job) => [unfetchedResults(job), dependents(job)],
    "statefulsets.apps": (set) => [dependents(set), claimRetention(set)],
  }),
);

/** Return the dialog's content. It does not fail: what cannot be read is reported as unknown. */
export const lossesOf = (served, object) => Promise.all(LOSSES.get(served.id)?.(object) ?? [dependents(object)]);

const checked = (subject, content) =>
  content.catch((error) => callout("busy", `Data may be lost, because ${subject} cannot be checked: ${error.message}`));

async function list(id, { namespace, ...query } = {}) {
  return (await request(pathOf(resource(id), { namespace }), { query })).items;
}

function dependents(object) {
  const owner = controllerOf(object);
  if (owner) return h("p", `${owner.kind} ${owner.name} may create a replacement.`);
  return h("p", "Objects that it owns are deleted too. This cannot be undone.");
}

function unfetchedResults(job) {
  return (
    hasUnfetchedFiles(job) &&
    callout(
      "bad",
      h("strong", "This run's results have not been fetched, and will be lost. "),
      "To keep them, first run ",
      h("code", runsCommand("fetch", job)),
      ".",
    )
  );
}

async function resultsIn({ metadata: { namespace, labels } }) {
  if (!labels?.[RUN_LABEL]) return null;
  const jobs = await list("jobs.batch", { namespace, labelSelector: `${RUN_LABEL}=${labels[RUN_LABEL]}` });
  return jobs.map(unfetchedResults);
}

async function namespaceRuns({ metadata: { name } }) {
  const runs = (await list("jobs.batch", { namespace: name, labelSelector: RUN_LABEL })).filter(hasUnfetchedFiles);
  return (
    runs.length > 0 &&
    callout("bad", `The results of ${count(runs.length, "run")} have not been fetched: ${namesOf(runs)}.`)
  );
}

async function volumeLoss({ spec: { volumeName } }) {
  if (!volumeName) return h("p", "The claim has no volume yet, so no data is lost.");
  return dataLoss(await request(pathOf(resource("persistentvolumes"), { name: volumeName })));
}

function dataLoss({ metadata, spec }) {
  const policy = spec.persistentVolumeReclaimPolicy;
  const volume = `volume ${metadata.name} (${spec.capacity?.storage})`;
  if (policy === "Retain") return h("p", `The data of ${volume} is kept, because its reclaim policy is Retain.`);
  return callout(
    "bad",
    h("strong", "All data will be lost. "),
    `The reclaim policy of ${volume} is ${policy}. This cannot be undone.`,
  );
}

function boundClaim({ spec: { claimRef }, status }) {
  if (status?.phase !== "Bound") return null;
  return h("p", `The deletion waits until the claim ${claimRef.namespace}/${claimRef.name} is deleted.`);
}

async function claimUsers({ metadata: { namespace, name } }) {
  const users = (await list("pods", { namespace })).filter((pod) => !isFinished(pod) && claimsOf(pod).includes(name));
  if (users.length === 0) return null;
  return h("p", `It is in use by ${namesOf(users)}. The deletion waits until no pod uses it, and cannot be canceled.`);
}

const revocation = () =>
  h("p", "The node's certificate is revoked. To use the machine again, join it with a new token.");

async function nodePods({ metadata: { name } }) {
  const pods = (await list("pods", { fieldSelector: `spec.nodeName=${name}` })).filter((pod) => !isFinished(pod));
  if (pods.length === 0) return h("p", "No pods run on it.");
  const { unmanaged, withLocalData } = evictionPlan(pods);
  return [
    h(
      "p",
      `It has ${count(pods.length, "pod")}: ${namesOf(pods)}. `,
      "They are deleted regardless of disruption budgets, so drain it first.",
    ),
    podLosses({ unmanaged, withLocalData }),
  ];
}

/** Return the warnings for an `evictionPlan`. */
export const podLosses = ({ unmanaged, withLocalData }) => [
  unmanaged.length > 0 && callout("busy", `No controller will recreate ${namesOf(unmanaged)}.`),
  withLocalData.length > 0 && callout("busy", `The emptyDir data of ${namesOf(withLocalData)} will be lost.`),
];

async function nodeVolumes(node) {
  const volumes = (await list("persistentvolumes")).filter((volume) => isOnlyOn(volume, node));
  if (volumes.length === 0) return h("p", "No volume is stored on it.");
  // A released volume still names its former claim, whose data may have moved to another node.
  const claims = volumes.map(({ metadata, spec, status }) => ({
    metadata: status?.phase === "Released" ? metadata : (spec.claimRef ?? metadata),
  }));
  return callout(
    "bad",
    h("strong", `${count(volumes.length, "volume")} on this node will be unavailable: `),
    `${namesOf(claims)}. The data stays on the machine. `,
    "Pods that need it cannot start until the machine joins under the same name.",
  );
}

/** Return whether every term of a volume's node affinity names this node and no other. */
function isOnlyOn({ spec }, { metadata: { name, labels } }) {
  const own = { [HOSTNAME]: labels?.[HOSTNAME] ?? name, "metadata.name": name };
  const namesNode = ({ key, operator, values }) => operator === "In" && values.every((value) => value === own[key]);
  const terms = spec.nodeAffinity?.required?.nodeSelectorTerms ?? [];
  const requiresNode = ({ matchExpressions = [], matchFields = [] }) =>
    [...matchExpressions, ...matchFields].some(namesNode);
  return terms.length > 0 && terms.every(requiresNode);
}

async function namespaceClaims({ metadata: { name } }) {
  const claims = await list("persistentvolumeclaims", { namespace: name });
  return (
    claims.length > 0 &&
    callout("bad", `That includes ${count(claims.length, "claim")}: ${namesOf(claims)}. ${UNLESS_RETAINED}`)
  );
}

function claimRetention({ spec }) {
  if (!spec.volumeClaimTemplates?.length) return null;
  const { whenDeleted } = spec.persistentVolumeClaimRetentionPolicy ?? {};
  if (whenDeleted !== "Delete") return h("p", "Its claims and their data are kept.");
  return callout("bad", "Its claims are deleted too. ", UNLESS_RETAINED);
}
