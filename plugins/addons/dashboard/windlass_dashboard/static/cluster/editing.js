// Turns edited YAML into a change of an object.
//
// Only the difference between the text and `base`, the object when the edit began, is sent, as a merge patch.
// So what others change meanwhile is kept, and the placeholders of a Secret's hidden values are never written.
// `base` has a Secret's real values, because a comparison of placeholders would miss a rotated key.

import { isEqual, leavesOf, mergePatch, overwrittenPaths } from "../lib/patch.js";
import { request, sendPatch } from "./api.js";
import { ApiError, call } from "./gateway.js";
import { submitManifests } from "./manifests.js";
import { HIDDEN, desiredState, isSecret, redacted } from "./redaction.js";
import { pathOf } from "./resources.js";

/** A write is repeated if only the status changed under it, which is frequent during a rollout. */
const SAVE_ATTEMPTS = 5;
const STRICT = { fieldValidation: "Strict" };

/**
 * Check a draft, which has `base` and `text`, with a dry run. Throws ApiError, which may have a `hint` and a `line`.
 * Returns the `patch`, the `stored` object, its `result`, and the paths at which another change is `overwritten`.
 */
export async function review(served, { base, text }) {
  const patch = mergePatch(redacted(base), await parse(text));
  checkPatch(patch, base);
  const path = pathOf(served, base.metadata);
  const stored = await request(path);
  const result = await sendPatch(path, patch, { ...STRICT, dryRun: "All" }).catch(async (error) => {
    throw Object.assign(error, await explain(error, base, text));
  });
  const overwritten = overwrittenPaths(asStored(patch, result), base, desiredState(stored));
  return { patch, stored, result, overwritten };
}

/** Return a patch with a Secret's `stringData` in `data`, where the server has put it in `result`. */
function asStored(patch, result) {
  if (!isSecret(result)) return patch;
  const { stringData, ...rest } = patch;
  const encoded = Object.keys(stringData ?? {}).map((key) => [key, result.data?.[key] ?? null]);
  if (encoded.length === 0) return rest;
  return { ...rest, data: { ...rest.data, ...Object.fromEntries(encoded) } };
}

/**
 * Save a reviewed change, and return the object. Throws ApiError.
 * Returns null, and writes nothing, if the object has changed since the review.
 */
export async function save(served, { patch, stored }) {
  const path = pathOf(served, stored.metadata);
  for (let attempt = 1; ; attempt++) {
    const latest = await request(path);
    if (!isEqual(desiredState(latest), desiredState(stored))) return null;
    const metadata = { ...patch.metadata, resourceVersion: latest.metadata.resourceVersion };
    try {
      return await sendPatch(path, { ...patch, metadata }, STRICT);
    } catch (error) {
      if (error.code !== 409 || attempt === SAVE_ATTEMPTS) throw error;
    }
  }
}

async function parse(text) {
  try {
    return await call("/yaml", { method: "POST", body: text });
  } catch (error) {
    const [, line, message] = /^line (\d+)(?:,? column \d+)?: (.*)/s.exec(error.message) ?? [];
    if (!line) throw error;
    const hint = (await submitManifests(text, { dryRun: "All" })).error?.status.hint;
    throw Object.assign(rejection(message), { line: Number(line), hint });
  }
}

const rejection = (message) => new ApiError({ code: 400, message });

function checkPatch(patch, base) {
  const { apiVersion, kind, metadata } = patch;
  const identity = [apiVersion, kind, metadata?.name, metadata?.namespace];
  if (metadata === null || identity.some((value) => value !== undefined)) {
    throw rejection("The apiVersion, kind, name and namespace cannot change. Use Submit to create an object.");
  }
  for (const [path, value] of leavesOf(patch)) {
    if (value === HIDDEN && isSecret(base)) {
      throw rejection(`${path} is a new key, so it has no hidden value to keep. Enter its value under stringData.`);
    }
    // Most passwords are also valid base64, so nothing shows which of the two the user means.
    if (path.startsWith("data.") && isSecret(base)) {
      const key = path.slice("data.".length);
      throw rejection(`${path} would be decoded as base64. Enter the value as text: stringData: {${key}: "VALUE"}`);
    }
    if (Number.isInteger(value) && !Number.isSafeInteger(value)) {
      throw rejection(
        `${path} is too large for a browser, which would round it. Use \`windlass apply\` for this change.`,
      );
    }
  }
}

const isMistake = (error) => [400, 422].includes(error?.code);

/** Return the `hint` and the `line` of a mistake. Only the manifests endpoint has them, so it gets a dry run. */
async function explain(error, base, text) {
  if (!isMistake(error) || isSecret(base)) return {}; // it would reject a Secret's placeholders first
  const { results } = await submitManifests(text, { dryRun: "All", force: true });
  const failed = results?.find((result) => isMistake(result.error));
  return { hint: failed?.hint, line: failed?.line };
}
