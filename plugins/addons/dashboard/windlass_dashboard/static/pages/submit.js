// Paste or drop manifests, review the diff of a dry run, and apply exactly what was reviewed.

import { referenceHref } from "../app/router.js";
import { request } from "../cluster/api.js";
import { session } from "../cluster/gateway.js";
import { submitManifests } from "../cluster/manifests.js";
import { isSecret } from "../cluster/redaction.js";
import { discover, pathOf } from "../cluster/resources.js";
import { h } from "../lib/dom.js";
import { count } from "../lib/units.js";
import { objectDiff } from "../widgets/code.js";
import { Editor } from "../widgets/editor.js";
import { badge, callout, card, checkbox, heading, link, muted, note, rejectionCallout } from "../widgets/parts.js";
import { loadingState } from "../widgets/states.js";

const LEVELS = { created: "ok", configured: "busy", unchanged: "idle", failed: "bad" };
const PLANNED = { created: "Create", configured: "Change", unchanged: "Unchanged", failed: "Rejected" };
const DONE = { created: "Created", configured: "Changed", unchanged: "Unchanged", failed: "Failed" };
const PLACEHOLDER = "Paste YAML or JSON, or drop files here. Ctrl+Enter previews the changes.";
/** Survives a visit to another page, until a Secret in it is applied. It is never stored, because of such Secrets. */
let draft = "";

export function submitPage(scope) {
  const options = { defaultNamespace: scope.namespace || session.namespace || "default", force: false };
  let outcome = null;
  let hasAppliedSecret = false;
  const show = (next) => {
    outcome = next;
    scope.refresh();
  };
  const run = async (isDryRun) => {
    const pending = { isPending: true };
    show(pending);
    const result = await submit(editor.text, options, isDryRun);
    if (!isDryRun && result.results?.some((one) => isSecret(one) && !one.error)) {
      hasAppliedSecret = true;
      draft = "";
    }
    if (outcome === pending) editor.mark(result.results?.find(({ error }) => error)?.line ?? 0);
    if (outcome === pending || !isDryRun) show(result); // an edit outdates a preview, but not what was applied
  };
  const onEdit = () => {
    if (!hasAppliedSecret) draft = editor.text;
    show(null);
  };
  const load = async (files) => {
    try {
      editor.text = (await Promise.all([...files].map(readText))).join("\n---\n");
      onEdit();
    } catch (error) {
      show({ error: new Error(`Cannot read the files: ${error.message}`) });
    }
  };
  const onSubmit = () => run(true);
  const editor = new Editor({ label: "Manifests", text: draft, placeholder: PLACEHOLDER, onEdit, onSubmit });
  acceptFiles(editor.element, load);
  const picker = h("input", {
    type: "file",
    multiple: true,
    hidden: true,
    onchange: () => load(picker.files).then(() => (picker.value = "")),
  });
  const canPreview = () => editor.text.trim() && !outcome?.isPending;
  const canApply = () => outcome?.isDryRun && outcome.results?.every(({ error }) => !error);
  return [
    heading("Submit"),
    editor.element,
    h(
      "div",
      { class: "toolbar" },
      scope.live(() => [
        h("button", { class: !canApply() && "primary", disabled: !canPreview(), onclick: () => run(true) }, "Preview"),
        h(
          "button",
          { class: canApply() && "primary", disabled: !canApply(), onclick: () => canApply() && run(false) },
          "Apply",
        ),
      ]),
      h("button", { onclick: () => picker.click() }, "Open files…"),
      picker,
      checkbox("Force conflicts", false, (isOn) => {
        options.force = isOn;
        show(null);
      }),
      muted(`Default namespace: ${options.defaultNamespace}`),
    ),
    scope.live(() => outcome && report(outcome)),
  ];
}

function acceptFiles(element, onFiles) {
  element.ondragover = (event) => event.preventDefault();
  element.ondrop = (event) => {
    if (event.dataTransfer.files.length === 0) return;
    event.preventDefault();
    onFiles(event.dataTransfer.files);
  };
}

async function readText(file) {
  const data = new Uint8Array(await file.arrayBuffer());
  const byteOrderMark = data.slice(0, 2).join(",");
  const encoding = { "255,254": "utf-16le", "254,255": "utf-16be" }[byteOrderMark] ?? "utf-8";
  return new TextDecoder(encoding).decode(data);
}

/** Return {isDryRun, results}, or {error} if the request was rejected as a whole. */
async function submit(text, options, isDryRun) {
  const query = { ...options, dryRun: isDryRun && "All", includeObject: isDryRun };
  const { results, error } = await submitManifests(text, query);
  if (error) return { error };
  if (isDryRun) await Promise.all(results.filter(({ action }) => action === "configured").map(addStoredObject));
  else if (results.some(({ kind }) => kind === "CustomResourceDefinition")) await discover().catch(() => {});
  return { isDryRun, results };
}

async function addStoredObject(result) {
  const [version, group] = result.apiVersion.split("/").reverse();
  const path = pathOf({ group, version, plural: result.resource, namespaced: true }, result);
  result.stored = await request(path).catch(() => undefined);
}

function report({ isPending, error, isDryRun, results }) {
  if (isPending) return loadingState("Sending…");
  if (error) return rejectionCallout({ message: error.message, hint: error.status?.hint });
  const failed = results.filter((result) => result.error);
  const accepted = results.filter((result) => !result.error);
  const cards = [...failed, ...accepted].map((result) => resultCard(result, isDryRun));
  return [summary(failed.length, results.length, isDryRun), cards];
}

function summary(failures, total, isDryRun) {
  const all = count(total, "object");
  if (failures > 0) {
    const outcome = isDryRun ? "would be rejected. Nothing was changed." : "failed. The others were applied.";
    return callout("bad", `${failures} of ${all} ${outcome}`);
  }
  if (isDryRun) return callout("idle", `Dry run of ${all}. Nothing was changed yet.`);
  return callout("ok", `Applied ${all}.`);
}

function resultCard(result, isDryRun) {
  const { kind, namespace, name, action, line, error, hint, warnings = [] } = result;
  const exists = !error && !(isDryRun && action === "created");
  return card(
    null,
    h(
      "div",
      { class: "toolbar" },
      badge({ level: LEVELS[action], label: (isDryRun ? PLANNED : DONE)[action] }),
      h("span", muted(`${kind} `), link(exists && referenceHref(result), namespace ? `${namespace}/${name}` : name)),
    ),
    error && rejectionCallout({ message: error.message, line, hint }),
    warnings.map((warning) => callout("busy", warning)),
    isDryRun && !error && action !== "unchanged" && diff(result),
  );
}

function diff({ action, object, stored }) {
  if (!object) return note("There is no diff, because the object depends on another one that does not exist yet.");
  if (action === "configured" && !stored) return note("There is no diff, because the current object cannot be read.");
  return objectDiff(stored, object);
}
