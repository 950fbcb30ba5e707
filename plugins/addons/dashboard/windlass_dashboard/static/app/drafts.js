// Unsaved edits, each with its `text` and its `base`. They outlast a visit to another page, a reload and a new login.
//
// A draft is kept in the tab's sessionStorage. One that must not or cannot be stored stays in memory, and then the
// browser asks before it unloads the page.

import { isSecret } from "../cluster/redaction.js";

const unstored = new Map();

function keyOf({ apiVersion, kind, metadata: { namespace = "", name } }) {
  return `windlass.draft/${apiVersion}/${kind}/${namespace}/${name}`;
}

/** Return the draft of an object, or null. */
export const draftOf = (object) => unstored.get(keyOf(object)) ?? JSON.parse(sessionStorage.getItem(keyOf(object)));

export function keepDraft(draft) {
  const key = keyOf(draft.base);
  dropDraft(draft.base);
  if (isSecret(draft.base) || !store(key, draft)) unstored.set(key, draft);
}

export function dropDraft(object) {
  unstored.delete(keyOf(object));
  sessionStorage.removeItem(keyOf(object));
}

function store(key, draft) {
  try {
    sessionStorage.setItem(key, JSON.stringify(draft));
    return true;
  } catch {
    return false; // the storage is full
  }
}

addEventListener("beforeunload", (event) => {
  if (unstored.size > 0) event.preventDefault();
});
