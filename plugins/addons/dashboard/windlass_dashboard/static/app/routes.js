// Which page a URL shows, and the navigation's entries.

import { session } from "../cluster/gateway.js";
import { RELEASES } from "../cluster/manifests.js";
import { WORKLOADS } from "../cluster/relations.js";
import { discover, resource } from "../cluster/resources.js";
import { listPage } from "../pages/list.js";
import { objectPage } from "../pages/object.js";
import { RUN_VIEW } from "../pages/object/run.js";
import { overviewPage } from "../pages/overview.js";
import { pluginsPage } from "../pages/plugins.js";
import { releasesPage } from "../pages/releases.js";
import { resourcesPage } from "../pages/resources.js";
import { runsPage } from "../pages/runs.js";
import { submitPage } from "../pages/submit.js";
import { workloadsPage } from "../pages/workloads.js";
import { emptyState } from "../widgets/states.js";

const PAGES = new Map([
  ["", overviewPage],
  ["runs", runsPage],
  ["workloads", workloadsPage],
  ["releases", releasesPage],
  ["resources", resourcesPage],
  ["plugins", pluginsPage],
  ["submit", submitPage],
]);

const mayList = (...ids) => ids.map((id) => ["list", id]);

/** Return the entry for the list of a resource, whose tabs are the `others`. */
const listSection = (group, title, key, id, ...others) => ({
  group,
  title,
  key,
  segments: ["r", id],
  covers: [id, ...others],
  requires: mayList(id),
});

/**
 * Return the navigation's entries. `key` follows `g` as a shortcut; `covers` lists the resources that it stands for.
 * The user needs one of the permissions in `requires`.
 */
export const sections = () => [
  { title: "Overview", key: "o", segments: [] },
  { group: "Batch", title: "Runs", key: "u", segments: ["runs"], requires: mayList("jobs.batch") },
  {
    group: "Applications",
    title: "Workloads",
    key: "w",
    segments: ["workloads"],
    covers: [...WORKLOADS, "replicasets.apps"],
    requires: mayList(...WORKLOADS),
  },
  {
    group: "Applications",
    title: "Releases",
    key: "h",
    segments: ["releases"],
    covers: [RELEASES],
    requires: mayList(RELEASES),
  },
  listSection("Applications", "Pods", "p", "pods"),
  listSection("Applications", "Services", "s", "services", "ingresses.networking.k8s.io"),
  listSection(
    "Storage",
    "Volumes",
    "v",
    "persistentvolumeclaims",
    "persistentvolumes",
    "storageclasses.storage.k8s.io",
  ),
  listSection("Cluster", "Nodes", "n", "nodes"),
  listSection("Cluster", "Events", "e", "events"),
  { group: "Cluster", title: "All resources", key: "r", segments: ["resources"] },
  {
    group: "Cluster",
    title: "Plugins",
    key: "l",
    segments: ["plugins"],
    requires: mayList("pluginreports.windlass.dev"),
  },
  ...session.pages.map(({ name, title, group = "More", requires }) => ({
    group,
    title,
    segments: ["x", name],
    requires: requires && [requires],
  })),
  {
    group: "Applications",
    title: "Submit",
    key: "a",
    segments: ["submit"],
    requires: [...WORKLOADS, "pods", "configmaps"].map((id) => ["patch", id]),
  },
];

export function sectionOf(segments) {
  const all = sections();
  if (segments[0] === "runs" && segments.length > 1) return sectionOf(["runs"]);
  if (segments[0] !== "r") return all.find((section) => section.segments.join("/") === segments.join("/"));
  return all.find(({ covers }) => covers?.includes(segments[1])) ?? sectionOf(["resources"]);
}

/** Return the function that builds a page from its scope. */
export async function pageOf([first = "", id, ...rest]) {
  if (first === "runs" && rest.length > 0) {
    return (scope) => objectPage(scope, resource("jobs.batch"), { namespace: id, name: rest[0] }, RUN_VIEW);
  }
  if (PAGES.has(first)) return PAGES.get(first);
  if (first === "x" && session.pages.some(({ name }) => name === id)) {
    return (await import(`/static/x/${id}/page.js`)).default;
  }
  if (first !== "r") return () => emptyState("There is no such page.");
  if (!resource(id)) await discover(); // its CRD may be new
  const served = resource(id);
  if (!served) return () => emptyState(`This cluster does not serve ${id}.`);
  if (rest.length === 0) return (scope) => listPage(scope, served, sectionOf(["r", id]));
  return (scope) =>
    objectPage(scope, served, { name: rest.at(-1), namespace: served.namespaced ? rest[0] : undefined });
}
