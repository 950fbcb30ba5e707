// The requests that release an application: the manifests endpoint, which `windlass apply` also uses, and rollback.
//
// Both return the server's response, which has `results` for the objects, or {error} if it was rejected as a whole.

import { isAllowed, request } from "./api.js";
import { ApiError, disconnected } from "./gateway.js";
import { pathOf, resource } from "./resources.js";

export const RELEASES = "releases.windlass.dev";
const DRY_RUN = { dryRun: "All", includeObject: true };

/** Lines of progress keep the request open while hooks run. Browsers and proxies limit the wait for a response. */
async function send(path, { query, ...options }, onProgress) {
  const onLine = ({ progress }) => progress && onProgress?.(progress);
  try {
    const last = await request(path, { method: "POST", query: { ...query, progress: true }, onLine, ...options });
    if (last.results) return last;
    return { error: last.kind === "Status" ? new ApiError(last) : disconnected() };
  } catch (error) {
    return { error };
  }
}

export const submitManifests = (text, query, onProgress) =>
  send("/apis/windlass.dev/v1/manifests", { type: "application/yaml", body: text, query }, onProgress);

export const rollBackTo = ({ metadata }, query, onProgress) =>
  send(pathOf(resource(RELEASES), metadata, "rollback"), { query }, onProgress);

export const isAccepted = ({ error, results }) => !error && results.every((result) => !result.error);

/** Return whether a result's object was converted from another format, such as Compose. */
const isConverted = ({ file }) => Boolean(file?.endsWith("(converted)"));

/** Give each result of a dry run that changes an object the `stored` one, if the user may read it. */
async function addStoredObjects(results = []) {
  const add = async (result) => {
    const [version, group] = result.apiVersion.split("/").reverse();
    const path = pathOf({ group, version, plural: result.resource, namespaced: true }, result);
    result.stored = await request(path).catch(() => undefined);
  };
  await Promise.all(results.filter(({ action }) => ["configured", "replaced", "ran"].includes(action)).map(add));
}

/**
 * Return the response of a dry run, with the `query` that applies it. It may also have:
 *
 *   deniedNamespace   a project's own namespace, if the project goes to the default one instead
 *   removed           the results of the objects that the files no longer contain, if they were pruned
 *   removalError      why those are unknown
 */
export async function previewManifests(text, options) {
  let query = options;
  let preview = await submitManifests(text, { ...query, ...DRY_RUN });
  const deniedNamespace = await deniedNamespaceOf(preview, options.defaultNamespace);
  if (deniedNamespace) {
    query = { ...options, namespace: options.defaultNamespace };
    preview = await submitManifests(text, { ...query, ...DRY_RUN });
  }
  await addStoredObjects(preview.results);
  const removals = preview.applySet && isAccepted(preview) && (await removalsOf(text, query));
  return { ...preview, ...removals, query, deniedNamespace };
}

/** A converted project has the namespace of its name, to which a user with one namespace has no access. */
async function deniedNamespaceOf({ results = [] }, defaultNamespace) {
  const isDenied = (result) => isConverted(result) && result.namespace && result.error?.code === 403;
  const namespace = results.find(isDenied)?.namespace;
  if (!namespace || namespace === defaultNamespace) return undefined;
  // A quota or a policy also responds with 403, and is no reason to deploy the project elsewhere.
  const mayDeploy = await isAllowed("patch", "deployments.apps", { namespace }).catch(() => true);
  return mayDeploy ? undefined : namespace;
}

async function removalsOf(text, query) {
  const { error, results = [] } = await submitManifests(text, { ...query, dryRun: "All", prune: true });
  const removalError = error ?? results.find((result) => result.error)?.error;
  return removalError ? { removalError } : { removed: results.filter(({ document }) => !document) };
}
