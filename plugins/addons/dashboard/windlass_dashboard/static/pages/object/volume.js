// PersistentVolumeClaims and PersistentVolumes.

import { objectHref } from "../../app/router.js";
import { claimsOf } from "../../cluster/relations.js";
import { phaseStatus } from "../../cluster/status.js";
import { podColumns } from "../../widgets/columns.js";
import { card, link } from "../../widgets/parts.js";
import { table } from "../../widgets/table.js";
import { detailsCard, historyCards } from "./generic.js";

const volumeStatus = ({ metadata, status }) =>
  phaseStatus(metadata.deletionTimestamp ? "Terminating" : (status?.phase ?? "Pending"));

const linkTo = (id, name, namespace) => name && link(objectHref(id, { namespace, name }), name);

const sharedFacts = ({ spec }) => [
  ["Access modes", spec.accessModes?.join(", ")],
  ["Storage class", linkTo("storageclasses.storage.k8s.io", spec.storageClassName)],
];

export const CLAIM_VIEW = {
  status: volumeStatus,
  overview(scope, current) {
    const { namespace, name } = current().metadata;
    const pods = scope.watch("pods", { namespace });
    const rows = () => pods.items.filter((pod) => claimsOf(pod).includes(name));
    const own = (claim) => [
      ["Volume", linkTo("persistentvolumes", claim.spec.volumeName)],
      ["Requested", claim.spec.resources?.requests?.storage],
      ["Capacity", claim.status?.capacity?.storage],
      ...sharedFacts(claim),
    ];
    return [
      scope.live(() => detailsCard(current(), own(current()))),
      card("Used by", table(scope, { sources: [pods], rows, columns: podColumns(), empty: "No pod uses this claim." })),
      scope.live(() => historyCards(scope, current())),
    ];
  },
};

export const VOLUME_VIEW = {
  status: volumeStatus,
  overview: (scope, current) =>
    scope.live(() => {
      const { spec } = current();
      const own = [
        ["Claim", linkTo("persistentvolumeclaims", spec.claimRef?.name, spec.claimRef?.namespace)],
        ["Capacity", spec.capacity?.storage],
        ...sharedFacts(current()),
        ["Reclaim policy", spec.persistentVolumeReclaimPolicy],
        ["Source", spec.csi?.driver ?? (spec.local ?? spec.hostPath ?? spec.nfs)?.path],
      ];
      return [detailsCard(current(), own), historyCards(scope, current())];
    }),
};
