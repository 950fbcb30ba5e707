// What a region shows instead of data: loading, empty, forbidden or failed.

import { session } from "../cluster/gateway.js";
import { h } from "../lib/dom.js";
import { note, prose } from "./parts.js";

export const loadingState = (text = "Loading…") => h("div", { class: "state loading" }, text);

export const emptyState = (...content) => h("div", { class: "state" }, h("p", ...content));

export const forbiddenState = (detail) => h("div", { class: "state" }, h("strong", "Not permitted"), h("p", detail));

export const lacks = (verb, id) => `${session.user} may not ${verb} ${id}`;

/** Return the state to show until a permission is known to be granted, or null. */
export function permissionState(scope, verb, id, metadata) {
  const isAllowed = scope.can(verb, id, metadata);
  if (isAllowed === undefined) return loadingState();
  return isAllowed ? null : forbiddenState(lacks(verb, id));
}

export function errorState(error) {
  if (error.code === 403) return forbiddenState(error.message);
  const title = error.isTransient ? "Unavailable" : "Cannot be shown";
  return h("div", { class: "state failed" }, h("strong", title), h("p", prose(error.message)));
}

/** Return the state to show while any of the collections is not loaded, or null. */
export function pendingState(...collections) {
  const missing = collections.filter(({ isLoaded }) => !isLoaded);
  const failed = missing.find(({ error }) => error);
  if (failed) return errorState(failed.error);
  return missing.length > 0 ? loadingState() : null;
}

/**
 * Like `pendingState`, but content may be shown as soon as each collection has loaded or failed, and one has loaded.
 */
export function partialState(collections) {
  if (collections.some(({ isLoaded, error }) => !isLoaded && !error)) return loadingState();
  return collections.some(({ isLoaded }) => isLoaded) ? null : pendingState(...collections);
}

/** Return a note about collections that are missing from what is shown, or that are no longer updated. */
export function gapsNote(collections) {
  const failed = collections.filter(({ error }) => error && !error.isTransient);
  const missing = failed
    .filter(({ isLoaded }) => !isLoaded)
    .map(({ id, error }) => `${id} (${error.code === 403 ? "not permitted" : error.message})`);
  return [
    missing.length > 0 && note(`Not included: ${missing.join(", ")}.`),
    failed.filter(({ isLoaded }) => isLoaded).map(({ error }) => note(`Not updated: ${error.message}`)),
  ];
}
