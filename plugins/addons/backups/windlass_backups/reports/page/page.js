// Every claim's backups and the repositories, and with the parameter `claim` the history of one claim.

import { age, badge, bytes, callout, card, grid, h, heading, objectHref, table } from "/static/sdk.js";
import { backUpButton, clusterObstacle, restoreButtons } from "./actions.js";
import {
  BACKUPS,
  CLAIMS,
  GROUP,
  MOVES,
  REPOSITORIES,
  RESTORES,
  histories,
  isFinished,
  isGood,
  isTemporary,
  lastGood,
  moveState,
  orderOf,
  restoreState,
  stateOf,
  timeOf,
} from "./model.js";

const link = (resource, { metadata }) => h("a", { href: objectHref(resource, metadata) }, metadata.name);
const stateCell = (state) => [badge(state), state.detail && ` ${state.detail}`];
const actions = (...content) => h("div", { class: "actions", style: "justify-content: end" }, content);

function pageHref(scope, claim) {
  const query = Object.entries({ namespace: scope.namespace, claim }).filter(([, value]) => value);
  return `${location.hash.split("?")[0]}?${new URLSearchParams(query)}`;
}

function obstacleNotice(scope, backups) {
  return scope.live(() => {
    const obstacle = clusterObstacle(scope, backups);
    return obstacle && callout("busy", obstacle);
  });
}

export default function backupsPage(scope) {
  if (scope.query.claim) return historyPage(scope, scope.query.claim);
  const claims = scope.watch(CLAIMS, { namespace: scope.namespace });
  const backups = scope.watch(BACKUPS, { namespace: scope.namespace });
  const taken = (row) => (lastGood(row) ? timeOf(lastGood(row)) : "");
  const latest = (row) => row.backups.find((backup) => !isFinished(backup)) ?? row.backups[0];
  const columns = [
    {
      title: "Name",
      value: (row) => row.metadata.name,
      cell: (row) => (row.claim ? link(CLAIMS, row) : [row.metadata.name, claims.isLoaded && " (deleted)"]),
    },
    { title: "Namespace", width: 140, value: (row) => row.metadata.namespace },
    { title: "Last good backup", width: 160, value: taken, cell: (row) => age(taken(row)) || "none" },
    {
      title: "Latest attempt",
      value: (row) => latest(row) && stateOf(latest(row)).label,
      cell: (row) => latest(row) && stateCell(stateOf(latest(row))),
    },
    {
      title: "Actions",
      width: 290,
      value: () => "",
      cell: (row) =>
        actions(h("a", { href: pageHref(scope, row.key) }, "History and restore"), backUpButton(scope, row, backups)),
    },
  ];
  const rows = () => histories(claims.items, backups.items);
  return [
    heading("Volume backups"),
    obstacleNotice(scope, backups),
    table(scope, { sources: [claims, backups], rows, columns, wraps: true, empty: "No claim exists." }),
    h("h2", {}, "Repositories"),
    repositoriesTable(scope),
  ];
}

function repositoriesTable(scope) {
  const columns = [
    { title: "Name", value: (row) => row.metadata.name, cell: (row) => link(REPOSITORIES, row) },
    { title: "URL", value: (row) => row.spec.url },
    { title: "Schedule", value: (row) => (row.spec.schedule ?? "@daily") || "none" },
    {
      title: "Checked",
      value: (row) => row.status?.lastCheckTime ?? "",
      cell: (row) => age(row.status?.lastCheckTime) || "never",
    },
    { title: "Status", value: repositoryState },
  ];
  return table(scope, {
    sources: [scope.watch(REPOSITORIES)],
    columns,
    wraps: true,
    empty: "No BackupRepository exists.",
  });
}

function repositoryState({ status }) {
  const failed = (status?.conditions ?? []).filter((condition) => condition.status === "False");
  if (failed.length > 0) return failed.map(({ type, message }) => `Not ${type}: ${message}`).join("; ");
  return status?.conditions?.length ? "Ready" : "Pending";
}

function historyPage(scope, key) {
  const [namespace] = key.split("/");
  const sources = [CLAIMS, BACKUPS, RESTORES, MOVES].map((resource) => scope.watch(resource, { namespace }));
  const [claims, backups, restores, moves] = sources;
  let history;
  scope.onChange(() => (history = histories(claims.items, backups.items).find((candidate) => candidate.key === key)));
  const columns = [
    { title: "Backup", width: 180, value: (row) => row.metadata.name, cell: (row) => link(BACKUPS, row) },
    {
      title: "Taken",
      width: 210,
      value: timeOf,
      order: orderOf,
      cell: (row) => new Date(timeOf(row)).toLocaleString(),
    },
    {
      title: "Size",
      width: 100,
      value: (row) => row.status?.sizeBytes ?? 0,
      cell: (row) => isGood(row) && bytes(row.status.sizeBytes ?? 0),
    },
    { title: "Repository", width: 120, value: (row) => row.status?.repository },
    { title: "Status", value: (row) => stateOf(row).label, cell: (row) => stateCell(stateOf(row)) },
    // The dialogs say what happens to the claim, so they need to know whether it exists.
    {
      title: "Actions",
      width: 210,
      value: () => "",
      cell: (row) => claims.isLoaded && !backups.error && actions(restoreButtons(scope, history, row)),
    },
  ];
  const rows = () => history?.backups ?? [];
  return [
    scope.live(() =>
      heading(
        `Backups of claim ${key}`,
        actions(
          h("a", { href: pageHref(scope) }, "All claims"),
          history && claims.isLoaded && backUpButton(scope, history, backups),
        ),
      ),
    ),
    obstacleNotice(scope, backups),
    scope.live(
      () =>
        history &&
        claims.isLoaded && [
          !history.claim && callout("busy", "This claim is deleted. Its backups remain, and Restore creates it again."),
          restoresCard(history, claims.items, restores.items, moves.items),
        ],
    ),
    card(
      "Backups",
      table(scope, { sources, rows, columns, sort: "-Taken", wraps: true, empty: "This claim has no backups." }),
    ),
  ];
}

/** Return the claims that are created from a history's backups, and its rollbacks, newest first. */
function restoresCard({ metadata, backups }, claims, restores, moves) {
  const names = new Set(backups.map((backup) => backup.metadata.name));
  const isRestored = (claim) =>
    claim.spec.dataSourceRef?.apiGroup === GROUP && names.has(claim.spec.dataSourceRef.name) && !isTemporary(claim);
  const isRollback = ({ spec }) => spec.claimName === metadata.name && spec.backupName;
  const newClaims = claims.filter(isRestored).map((claim) => ({
    created: claim.metadata.creationTimestamp,
    title: ["New claim ", link(CLAIMS, claim)],
    backup: claim.spec.dataSourceRef.name,
    state: restoreState(claim, restores),
  }));
  const rollbacks = moves.filter(isRollback).map((move) => ({
    created: move.metadata.creationTimestamp,
    title: ["Rollback ", link(MOVES, move)],
    backup: move.spec.backupName,
    state: moveState(move),
  }));
  const rows = [...newClaims, ...rollbacks]
    .sort((a, b) => b.created.localeCompare(a.created))
    .map(({ created, title, backup, state }) => [title, backup, age(created), stateCell(state)]);
  return rows.length > 0 && card("Restores", grid(["Restore", "From backup", "Age", "Status"], rows));
}
