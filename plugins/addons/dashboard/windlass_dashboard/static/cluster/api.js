// Requests to the API server, as the user.

import { call } from "./gateway.js";

/** Return a path with the parameters that have a value. */
export function withQuery(path, query = {}) {
  const text = new URLSearchParams(Object.entries(query).filter(([, value]) => value)).toString();
  return text ? `${path}?${text}` : path;
}

/** Send a request and return its JSON. A body that is not a string is sent as JSON. Throws ApiError. */
export function request(
  path,
  { method = "GET", query, body, type = "application/json", accept, signal, onHeaders, onLine } = {},
) {
  return call(`/cluster${withQuery(path, query)}`, {
    method,
    signal,
    onHeaders,
    onLine,
    body: typeof body === "object" ? JSON.stringify(body) : body,
    headers: { Accept: accept ?? "application/json", ...(body !== undefined && { "Content-Type": type }) },
  });
}

/** Send a merge patch, and return the changed object. Throws ApiError. */
export const sendPatch = (path, body, query) =>
  request(path, { method: "PATCH", type: "application/merge-patch+json", body, query });

/** Return whether the user may do something. `id` is a resource such as `pods/exec` or `deployments.apps/scale`. */
export async function isAllowed(verb, id, { namespace, name } = {}) {
  const [, resource, group, subresource] = /^([^./]+)\.?([^/]*)\/?(.*)$/.exec(id);
  const review = await request("/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", {
    method: "POST",
    body: {
      apiVersion: "authorization.k8s.io/v1",
      kind: "SelfSubjectAccessReview",
      spec: { resourceAttributes: { verb, group, resource, subresource, namespace, name } },
    },
  });
  return review.status.allowed;
}
