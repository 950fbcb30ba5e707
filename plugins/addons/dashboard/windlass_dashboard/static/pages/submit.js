// Paste or drop manifests, review the diff of a dry run, and apply exactly what was reviewed.

import { session } from "../cluster/gateway.js";
import { isAccepted, previewManifests, submitManifests } from "../cluster/manifests.js";
import { isSecret } from "../cluster/redaction.js";
import { discover } from "../cluster/resources.js";
import { h } from "../lib/dom.js";
import { count } from "../lib/units.js";
import { Editor } from "../widgets/editor.js";
import { progress, requestFailure, resultCards, summary, waitingFields, waitingQuery } from "../widgets/outcome.js";
import { callout, checkbox, heading, muted, prose } from "../widgets/parts.js";
import { loadingState } from "../widgets/states.js";

const PLACEHOLDER = "Paste YAML, JSON or a Compose file, or drop files here. Ctrl+Enter previews the changes.";
/** Survives a visit to another page, until a Secret in it is applied. It is never stored, because of such Secrets. */
let draft = "";

export function submitPage(scope) {
  const options = { defaultNamespace: scope.namespace || session.namespace || "default", force: false, applySet: "" };
  const waiting = { wait: false, rollbackOnFailure: false };
  let outcome = null;
  let running = null; // the `namespace` and the `lines` of progress, while the request is open
  let hasAppliedSecret = false;
  const show = (next) => {
    outcome = next;
    scope.refresh();
  };
  const markError = ({ results }) => editor.mark(results?.find(({ error }) => error)?.line ?? 0);
  const preview = async () => {
    if (!canPreview()) return;
    const pending = { isPending: true };
    show(pending);
    const result = await previewManifests(editor.text, { ...options });
    if (outcome !== pending) return; // an edit outdates a preview, but not what was applied
    markError(result);
    show({ ...result, isDryRun: true, namespace: namespaceOf(result), prunes: false });
  };
  const onProgress = (line) => {
    running.lines.push(line);
    scope.refresh();
  };
  const apply = async () => {
    if (!canApply()) return;
    const { text } = editor;
    const { query, prunes, removed, namespace } = outcome;
    running = { namespace, lines: [] };
    show(null);
    const result = await submitManifests(text, { ...query, ...waitingQuery(waiting), prune: prunes }, onProgress);
    if (result.results?.some((one) => isSecret(one) && !["failed", "skipped"].includes(one.action))) {
      hasAppliedSecret = true;
      draft = "";
    }
    if (result.results?.some(({ kind }) => kind === "CustomResourceDefinition")) await discover().catch(() => {});
    if (editor.text === text) markError(result);
    running = null;
    show({ ...result, isDryRun: false, namespace, removed: prunes ? [] : removed });
  };
  const onEdit = () => {
    if (!hasAppliedSecret) draft = editor.text;
    show(null);
  };
  const setOption = (name, value) => {
    options[name] = value;
    show(null);
  };
  const load = async (files) => {
    try {
      editor.text = (await Promise.all([...files].map(readText))).join("\n---\n");
      onEdit();
    } catch (error) {
      show({ error: new Error(`Cannot read the files: ${error.message}`), isDryRun: true });
    }
  };
  const editor = new Editor({ label: "Manifests", text: draft, placeholder: PLACEHOLDER, onEdit, onSubmit: preview });
  acceptFiles(editor.element, load);
  const picker = h("input", {
    type: "file",
    multiple: true,
    hidden: true,
    onchange: () => load(picker.files).then(() => (picker.value = "")),
  });
  const canPreview = () => editor.text.trim() && !outcome?.isPending && !running;
  const canApply = () => outcome?.isDryRun && isAccepted(outcome);
  const onPrune = (prunes) => show({ ...outcome, prunes });
  return [
    heading("Submit"),
    editor.element,
    h(
      "div",
      { class: "toolbar" },
      applicationField((name) => setOption("applySet", name)),
      checkbox("Force conflicts", false, (isOn) => setOption("force", isOn)),
      waitingFields(waiting),
    ),
    h(
      "div",
      { class: "toolbar" },
      scope.live(() => [
        h("button", { class: !canApply() && "primary", disabled: !canPreview(), onclick: preview }, "Preview"),
        h("button", { class: canApply() && "primary", disabled: !canApply(), onclick: apply }, "Apply"),
      ]),
      h("button", { onclick: () => picker.click() }, "Open files…"),
      picker,
      muted(`Default namespace: ${options.defaultNamespace}. A Compose project has its own.`),
    ),
    scope.live(() => (running ? progress(running.lines, running.namespace) : outcome && report(outcome, onPrune))),
  ];
}

function applicationField(onChange) {
  const oninput = ({ target }) => onChange(target.value.trim());
  const title = "Names the releases, and finds the objects that have left the files. A Compose project needs none.";
  const input = h("input", { placeholder: "optional", spellcheck: "false", oninput });
  return h("label", { class: "check", title }, "Application", input);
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

/** Return the namespace of the release: the default one if an object is in it, and otherwise the objects' first. */
function namespaceOf({ results = [], query: { defaultNamespace } }) {
  const namespaces = results.map(({ namespace }) => namespace).filter(Boolean);
  return namespaces.includes(defaultNamespace) ? defaultNamespace : namespaces.sort()[0];
}

function report(outcome, onPrune) {
  const { isPending, error, isDryRun, results, deniedNamespace, query, prunes, removed } = outcome;
  if (isPending) return loadingState("Sending…");
  const relocation =
    deniedNamespace &&
    callout(
      "busy",
      `The project goes to the namespace ${query.namespace}, because you may not deploy to ${deniedNamespace}.`,
    );
  if (error) return [relocation, requestFailure(error, outcome)];
  const all = count(results.filter(({ document }) => document).length, "object");
  const success = isDryRun ? `Dry run of ${all}. Nothing was changed yet.` : `Applied ${all}.`;
  return [
    relocation,
    summary(outcome, { ...outcome, success }),
    leftovers(outcome, onPrune),
    resultCards(prunes ? [...results, ...removed] : results, { isDryRun, hasDiffs: isDryRun }),
  ];
}

/** Name the objects that the files no longer contain. As with `windlass apply`, they are deleted only on request. */
function leftovers({ isDryRun, removed = [], removalError, prunes }, onPrune) {
  if (removalError) {
    return callout(
      "busy",
      "Objects that have left the files stay, and cannot be listed: ",
      prose(removalError.message),
    );
  }
  if (removed.length === 0) return null;
  const names = removed.map(({ kind, name }) => `${kind} ${name}`).join(", ");
  const effect = prunes ? "" : " They stay in the cluster, and workloads keep running.";
  return [
    callout("busy", `No longer in the files: ${names}.${effect}`),
    isDryRun && checkbox("Delete them, except for data", prunes, onPrune),
  ];
}
