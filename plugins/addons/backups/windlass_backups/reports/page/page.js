import { age, h, heading, objectHref, table } from "/static/sdk.js";

const GROUP = "backup.windlass.dev";
const CLAIMS = "persistentvolumeclaims";
const REPOSITORIES = `backuprepositories.${GROUP}`;

const link = (resource, { metadata }) => h("a", { href: objectHref(resource, metadata) }, metadata.name);
const timeOf = ({ status }) => (status.phase === "Succeeded" ? status.pointInTime : status.completionTime) ?? "";

/** Return each claim with its last good backup, and with its last failure if no backup has succeeded since. */
function claimRows(claims, backups) {
  const latest = new Map();
  for (const backup of backups.filter(({ status }) => status)) {
    const key = `${backup.metadata.namespace}/${backup.spec.claimName}/${backup.status.phase}`;
    if (!latest.has(key) || timeOf(backup) > timeOf(latest.get(key))) latest.set(key, backup);
  }
  return claims
    .filter(({ metadata }) => !metadata.labels?.[`${GROUP}/temporary`])
    .map(({ metadata }) => {
      const [good, failed] = ["Succeeded", "Failed"].map((phase) => latest.get(`${metadata.namespace}/${metadata.name}/${phase}`));
      const taken = good ? timeOf(good) : "";
      return { metadata, taken, failure: failed && timeOf(failed) >= taken ? failed.status.message ?? "failed" : "" };
    });
}

function repositoryState({ status }) {
  const failed = (status?.conditions ?? []).filter((condition) => condition.status === "False");
  if (failed.length > 0) return failed.map(({ type, message }) => `Not ${type}: ${message}`).join("; ");
  return status?.conditions?.length ? "Ready" : "Pending";
}

export default function backupsPage(scope) {
  const claims = scope.watch(CLAIMS, { namespace: scope.namespace });
  const backups = scope.watch(`volumebackups.${GROUP}`, { namespace: scope.namespace });
  const repositories = scope.watch(REPOSITORIES, {});
  const claimColumns = [
    { title: "Name", value: (row) => row.metadata.name, cell: (row) => link(CLAIMS, row) },
    { title: "Namespace", value: (row) => row.metadata.namespace },
    { title: "Last good backup", width: 160, value: (row) => row.taken, cell: (row) => age(row.taken) || "none" },
    { title: "Failure", value: (row) => row.failure },
  ];
  const repositoryColumns = [
    { title: "Name", value: (row) => row.metadata.name, cell: (row) => link(REPOSITORIES, row) },
    { title: "URL", value: (row) => row.spec.url },
    { title: "Schedule", value: (row) => row.spec.schedule ?? "none" },
    { title: "Checked", value: (row) => row.status?.lastCheckTime ?? "", cell: (row) => age(row.status?.lastCheckTime) || "never" },
    { title: "Status", value: repositoryState },
  ];
  const rows = () => claimRows(claims.items, backups.items);
  return [
    heading("Volume backups"),
    table(scope, { sources: [claims, backups], rows, columns: claimColumns, wraps: true, empty: "No claim exists." }),
    h("h2", {}, "Repositories"),
    table(scope, { sources: [repositories], columns: repositoryColumns, wraps: true, empty: "No BackupRepository exists." }),
  ];
}
