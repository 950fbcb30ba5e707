// The URL's fragment names the page and its state: #/r/pods/default/web?tab=logs&namespace=default

import { withQuery } from "../cluster/api.js";
import { resource, resourceOf } from "../cluster/resources.js";

function decode(segment) {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}

export function currentRoute() {
  const [, path, query] = /^#?([^?]*)\??(.*)$/.exec(location.hash);
  return {
    segments: path.split("/").filter(Boolean).map(decode),
    query: Object.fromEntries(new URLSearchParams(query)),
  };
}

/** Return a link to a page. It keeps the namespace filter. */
export function href(segments, query = {}) {
  const path = `#/${segments.map(encodeURIComponent).join("/")}`;
  return withQuery(path, { namespace: currentRoute().query.namespace, ...query });
}

/** Return a link to the current page with some parameters changed. */
export function hrefWith(changes) {
  const { segments, query } = currentRoute();
  return href(segments, { ...query, ...changes });
}

/** Record a part of the page's state in the URL, without rebuilding the page. */
export const remember = (changes) => history.replaceState(null, "", hrefWith(changes));

/** Return a link to the object of a resource such as `pods`. */
export function objectHref(id, { namespace, name }, query) {
  return href(["r", id, ...(resource(id)?.namespaced && namespace ? [namespace] : []), name], query);
}

/** Return a link to the target of a reference with `apiVersion`, `kind` and `name`, if its kind is served. */
export function referenceHref(reference, namespace = reference.namespace) {
  const served = resourceOf(reference);
  return served && reference.name ? objectHref(served.id, { namespace, name: reference.name }) : undefined;
}
