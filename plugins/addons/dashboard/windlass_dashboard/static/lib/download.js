// Saves text as a file.

import { h } from "./dom.js";

/** The browser reads the data after the click has returned, and does not report when it has finished. */
const RELEASE_MILLISECONDS = 60_000;

export function download(name, text) {
  const url = URL.createObjectURL(new Blob([text], { type: "text/plain" }));
  h("a", { href: url, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(url), RELEASE_MILLISECONDS);
}
