// The tab in which an object's YAML is edited. A change is saved only after its diff has been shown.

import { draftOf, dropDraft, keepDraft } from "../../app/drafts.js";
import { review, save } from "../../cluster/editing.js";
import { desiredState, isSecret, redacted } from "../../cluster/redaction.js";
import { controllerOf } from "../../cluster/relations.js";
import { resourceOf } from "../../cluster/resources.js";
import { h } from "../../lib/dom.js";
import { isEqual } from "../../lib/patch.js";
import { yamlLines } from "../../lib/yaml.js";
import { objectDiff } from "../../widgets/code.js";
import { confirmAction } from "../../widgets/dialog.js";
import { Editor } from "../../widgets/editor.js";
import { callout, card, muted, note, rejectionCallout } from "../../widgets/parts.js";
import { loadingState, permissionState } from "../../widgets/states.js";

const textOf = (base) => `${yamlLines(redacted(base)).join("\n")}\n`;

export function editTab(scope, current) {
  const served = resourceOf(current());
  const unavailable = () => permissionState(scope, "patch", served.id, current().metadata);
  return scope.once(unavailable, () => new Edit(scope, served, current).elements);
}

class Edit {
  #scope;
  #served;
  #current;
  #base;
  #editor;
  #seen;
  /** Null, or one of {isPending}, {error}, {reviewed, isRepeated} and {isSaved}. */
  #outcome = null;

  constructor(scope, served, current) {
    this.#scope = scope;
    this.#served = served;
    this.#current = current;
    const draft = draftOf(current());
    this.#base = draft?.base ?? desiredState(current());
    const text = draft?.text ?? textOf(this.#base);
    this.#editor = new Editor({ label: "YAML", text, onEdit: () => this.#onEdit(), onSubmit: () => this.#review() });
    scope.onChange(() => this.#followObject());
    this.elements = [
      notes(current()),
      this.#editor.element,
      h(
        "div",
        { class: "toolbar" },
        scope.live(() => this.#controls()),
      ),
      scope.live(() => this.#outcome && report(this.#outcome)),
    ];
  }

  get #isEdited() {
    return this.#editor.text !== textOf(this.#base);
  }

  get #isOutdated() {
    return !isEqual(this.#base, desiredState(this.#current()));
  }

  /** Until the user types, the editor shows the latest object. */
  #followObject() {
    if (this.#seen === this.#current()) return; // right after a save, the watch is behind the editor
    this.#seen = this.#current();
    if (!this.#isEdited && this.#isOutdated) this.#startFrom(this.#seen);
  }

  #startFrom(object) {
    dropDraft(this.#base);
    this.#base = desiredState(object);
    this.#editor.text = textOf(this.#base);
  }

  #onEdit() {
    if (this.#isEdited) keepDraft({ base: this.#base, text: this.#editor.text });
    else dropDraft(this.#base);
    this.#show(null);
  }

  #show(outcome) {
    this.#outcome = outcome;
    this.#scope.refresh();
  }

  async #review({ isRepeated = false } = {}) {
    const pending = { isPending: true };
    this.#show(pending);
    const outcome = await review(this.#served, { base: this.#base, text: this.#editor.text }).then(
      (reviewed) => ({ reviewed, isRepeated }),
      (error) => ({ error }),
    );
    if (this.#outcome !== pending) return; // the user has typed since
    this.#editor.mark(outcome.error?.line ?? 0);
    this.#show(outcome);
  }

  async #save() {
    const { reviewed } = this.#outcome ?? {};
    if (!reviewed) return; // the button is redrawn a moment after an edit
    const { text } = this.#editor;
    this.#show({ isPending: true });
    try {
      const saved = await save(this.#served, reviewed);
      if (!saved) return this.#review({ isRepeated: true });
      if (this.#editor.text === text) this.#startFrom(saved); // whatever was typed during the request stays
      this.#show({ isSaved: true });
    } catch (error) {
      this.#show({ error });
    }
  }

  #discard() {
    const run = () => {
      this.#startFrom(this.#current());
      this.#show(null);
    };
    confirmAction({ title: "Discard your changes?", verb: "Discard", isDestructive: true, run });
  }

  #controls() {
    const { isPending, reviewed } = this.#outcome ?? {};
    const canSave = Boolean(reviewed) && hasEffect(reviewed);
    const isEdited = this.#isEdited;
    const canReview = isEdited && !isPending;
    return [
      h("button", { class: !canSave && "primary", disabled: !canReview, onclick: () => this.#review() }, "Preview"),
      h("button", { class: canSave && "primary", disabled: !canSave, onclick: () => this.#save() }, "Save"),
      h("button", { disabled: !isEdited, onclick: () => this.#discard() }, "Discard"),
      isEdited && muted(this.#isOutdated ? "Not saved. The object has changed since you began." : "Not saved."),
    ];
  }
}

const hasEffect = ({ stored, result }) => !isEqual(desiredState(stored), desiredState(result));

function notes(object) {
  const owner = controllerOf(object);
  return [
    owner && callout("busy", `${owner.kind} ${owner.name} manages this ${object.kind}, and may undo a change.`),
    isSecret(object) && note("Hidden values stay as they are. To set a value, add its key under stringData."),
  ];
}

function report({ isPending, error, reviewed, isRepeated, isSaved }) {
  if (isPending) return loadingState("Sending…");
  if (error) return rejectionCallout(error);
  if (isSaved) return callout("ok", "Saved.");
  if (!hasEffect(reviewed)) return callout("idle", "This edit changes nothing.");
  const { stored, result, overwritten } = reviewed;
  return [
    isRepeated && callout("busy", "Not saved, because the object changed after the preview. Check the new diff."),
    overwritten.length > 0 &&
      callout("busy", `Saving replaces a change made since you began, in ${overwritten.join(", ")}.`),
    card("Changes", objectDiff(stored, result)),
  ];
}
