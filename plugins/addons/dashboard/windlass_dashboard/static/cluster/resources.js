// The resources that the cluster serves. A resource's id is its name in kubectl: `pods`, `deployments.apps`.

import { request } from "./api.js";
import { ApiError } from "./gateway.js";

const AGGREGATED = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";
let byId = new Map();

/** Load the resources, each in the most preferred version that has it. Throws ApiError. */
export async function discover() {
  const documents = await Promise.all(["/api", "/apis"].map((path) => request(path, { accept: AGGREGATED })));
  const found = new Map();
  for (const { metadata, versions = [] } of documents.flatMap((document) => document.items)) {
    const group = metadata?.name ?? "";
    for (const { version, resources = [] } of versions) {
      for (const { resource: plural, responseKind, scope, verbs = [] } of resources) {
        const id = group ? `${plural}.${group}` : plural;
        const namespaced = scope === "Namespaced";
        if (!found.has(id)) found.set(id, { id, group, version, plural, kind: responseKind?.kind, namespaced, verbs });
      }
    }
  }
  byId = found;
}

export const resource = (id) => byId.get(id);

export const allResources = () => [...byId.values()];

/** Return the resource of an object or of a reference to one. */
export function resourceOf({ apiVersion = "v1", kind }) {
  const group = apiVersion.includes("/") ? apiVersion.split("/")[0] : "";
  return allResources().find((served) => served.kind === kind && served.group === group);
}

/** Return the API path of a collection, an object or a subresource. Throws ApiError. */
export function pathOf({ group, version, plural, namespaced }, { namespace, name } = {}, subresource = "") {
  const root = group ? ["apis", group, version] : ["api", version];
  const segments = [...root, ...(namespaced && namespace ? ["namespaces", namespace] : []), plural, name, subresource];
  // A browser resolves these even if they are escaped.
  const dots = segments.find((segment) => segment === "." || segment === "..");
  if (dots) throw new ApiError({ code: 400, message: `"${dots}" is not a valid name` });
  return `/${segments.filter(Boolean).map(encodeURIComponent).join("/")}`;
}

/** Return a resource's plural with its kind's capitals, such as `NetworkPolicies`. */
export function titleOf({ kind = "", plural }) {
  return [...plural].map((letter, index) => (kind[index]?.toLowerCase() === letter ? kind[index] : letter)).join("");
}
