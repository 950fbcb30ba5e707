// Which page a URL shows, and the navigation's entries.

import { session } from "../cluster/gateway.js";
import { WORKLOADS } from "../cluster/relations.js";
import { discover, resource } from "../cluster/resources.js";
import { listPage } from "../pages/list.js";
import { objectPage } from "../pages/object.js";
import { overviewPage } from "../pages/overview.js";
import { pluginsPage } from "../pages/plugins.js";
import { resourcesPage } from "../pages/resources.js";
import { submitPage } from "../pages/submit.js";
import { workloadsPage } from "../pages/workloads.js";
import { emptyState } from "../widgets/states.js";

const PAGES = new Map([
  ["", overviewPage],
  ["workloads", workloadsPage],
  ["resources", resourcesPage],
  ["plugins", pluginsPage],
  ["submit", submitPage],
]);

/** Return the navigation's entries. `key` follows `g` as a shortcut; `covers` lists the resources that it stands for. */
export const sections = () => [
  { title: "Overview", key: "o", segments: [] },
  { title: "Workloads", key: "w", segments: ["workloads"], covers: [...WORKLOADS, "replicasets.apps"] },
  { title: "Pods", key: "p", segments: ["r", "pods"], covers: ["pods"] },
  { title: "Services", key: "s", segments: ["r", "services"], covers: ["services", "ingresses.networking.k8s.io"] },
  {
    title: "Volumes",
    key: "v",
    segments: ["r", "persistentvolumeclaims"],
    covers: ["persistentvolumeclaims", "persistentvolumes", "storageclasses.storage.k8s.io"],
  },
  { title: "Nodes", key: "n", segments: ["r", "nodes"], covers: ["nodes"] },
  { title: "Events", key: "e", segments: ["r", "events"], covers: ["events"] },
  { title: "All resources", key: "r", segments: ["resources"] },
  { title: "Plugins", key: "l", segments: ["plugins"] },
  { title: "Submit", key: "a", segments: ["submit"] },
  ...session.pages.map(({ name, title }) => ({ title, segments: ["x", name] })),
];

export function sectionOf(segments) {
  const all = sections();
  if (segments[0] !== "r") return all.find((section) => section.segments.join("/") === segments.join("/"));
  return all.find(({ covers }) => covers?.includes(segments[1])) ?? sectionOf(["resources"]);
}

/** Return the function that builds a page from its scope. */
export async function pageOf([first = "", id, ...rest]) {
  if (PAGES.has(first)) return PAGES.get(first);
  if (first === "x" && session.pages.some(({ name }) => name === id)) {
    return (await import(`/static/x/${id}/page.js`)).default;
  }
  if (first !== "r") return () => emptyState("There is no such page.");
  if (!resource(id)) await discover(); // its CRD may be new
  const served = resource(id);
  if (!served) return () => emptyState(`This cluster does not serve ${id}.`);
  if (rest.length === 0) return (scope) => listPage(scope, served, sectionOf(["r", id]));
  return (scope) => objectPage(scope, served, { name: rest.at(-1), namespace: served.namespaced ? rest[0] : undefined });
}
