// The manifests endpoint, which `windlass apply` also uses.

import { request } from "./api.js";

/** Return {results}, one for each object, or {error} if the request was rejected as a whole. */
export async function submitManifests(text, query) {
  try {
    return await request("/apis/windlass.dev/v1/manifests", {
      method: "POST",
      type: "application/yaml",
      body: text,
      query,
    });
  } catch (error) {
    return error.status?.results ? { results: error.status.results } : { error };
  }
}
