// The dialog that returns an application to an earlier release. It carries out only a plan that it has shown.

import { Scope } from "../app/scope.js";
import { isAccepted, rollBackTo } from "../cluster/manifests.js";
import { h } from "../lib/dom.js";
import { count } from "../lib/units.js";
import { showDialog } from "./dialog.js";
import { progress, requestFailure, resultCards, summary, waitingFields, waitingQuery } from "./outcome.js";
import { callout, checkbox, chips, facts, note, select } from "./parts.js";
import { loadingState } from "./states.js";

/** `current()` returns the application's current release. */
export function showRollback(release, current) {
  const { application, number } = release.spec;
  showDialog(`Roll ${application} back to release ${number}?`, (close, signal) => {
    const scope = new Scope();
    signal.addEventListener("abort", () => scope.close());
    return new Rollback(scope, release, current).form(close);
  });
}

class Rollback {
  #scope;
  #release;
  #current;
  #options = { secrets: false, force: false };
  #waiting = { wait: false, rollbackOnFailure: false };
  /** `step` is planning, planned, running or done. The steps planned and done have the server's `response`. */
  #state;

  constructor(scope, release, current) {
    this.#scope = scope;
    this.#release = release;
    this.#current = current;
    this.#plan();
  }

  form(close) {
    const scope = this.#scope;
    const fields = this.#fields();
    const hasStarted = () => ["running", "done"].includes(this.#state.step);
    scope.onChange(() => (fields.hidden = hasStarted()));
    const buttons = () => [
      h("button", { onclick: close }, hasStarted() ? "Close" : "Cancel"),
      !hasStarted() &&
        h("button", { class: "danger", disabled: !this.#mayRun(), onclick: () => this.#run() }, "Roll back"),
    ];
    return h(
      "div",
      { class: "field rollback" },
      fields,
      h(
        "div",
        { class: "field results", tabindex: 0 },
        scope.live(() => this.#report()),
      ),
      h("footer", scope.live(buttons)),
    );
  }

  #fields() {
    const choices = {
      keep: "Keep their current values",
      restore: `Restore those of release ${this.#release.spec.number}`,
    };
    const setOption = (name, value) => {
      this.#options[name] = value;
      this.#plan();
    };
    const onSecrets = (choice) => setOption("secrets", choice === "restore");
    return h(
      "div",
      { class: "field" },
      h("p", "The application's objects become those of that release. Its data stays, and no Job runs."),
      h(
        "div",
        { class: "toolbar" },
        h(
          "label",
          { class: "check" },
          "Secrets",
          select("Secrets", Object.keys(choices), "keep", onSecrets, (key) => choices[key]),
        ),
        checkbox("Force conflicts", false, (isOn) => setOption("force", isOn)),
      ),
      h("div", { class: "toolbar" }, waitingFields(this.#waiting)),
    );
  }

  #show(state) {
    this.#state = state;
    this.#scope.redraw();
  }

  #mayRun() {
    return this.#state.step === "planned" && isAccepted(this.#state.response);
  }

  async #plan({ isRepeated = false } = {}) {
    const planning = { step: "planning" };
    const basis = this.#current()?.metadata.uid;
    this.#show(planning);
    const response = await rollBackTo(this.#release, { ...this.#options, dryRun: "All" });
    if (this.#state === planning) this.#show({ step: "planned", response, basis, isRepeated });
  }

  async #run() {
    if (!this.#mayRun()) return;
    if (this.#state.basis !== this.#current()?.metadata.uid) return this.#plan({ isRepeated: true });
    const lines = [];
    const onProgress = (line) => {
      lines.push(line);
      this.#scope.refresh();
    };
    this.#show({ step: "running", lines });
    const response = await rollBackTo(this.#release, { ...this.#options, ...waitingQuery(this.#waiting) }, onProgress);
    this.#show({ step: "done", response });
  }

  #report() {
    const { step, response, lines, isRepeated } = this.#state;
    const { namespace } = this.#release.metadata;
    if (step === "planning") return loadingState("Planning…");
    if (step === "running") return progress(lines, namespace);
    const isDryRun = step === "planned";
    if (response.error) return requestFailure(response.error, { isDryRun, namespace });
    const listed = response.results.filter(({ action, warnings }) => action !== "unchanged" || warnings);
    const unchanged = response.results.length - listed.length;
    const success = isDryRun ? "This is the plan. Nothing was changed yet." : "Rolled back.";
    return [
      isRepeated && callout("busy", "There has been another release. Check the new plan, and confirm again."),
      summary(response, { isDryRun, namespace, success }),
      isDryRun && imageChanges(this.#current(), this.#release),
      resultCards(listed, { isDryRun }),
      unchanged > 0 && note(`Unchanged: ${count(unchanged, "object")}.`),
    ];
  }
}

function imageChanges(current, target) {
  const before = new Set(current?.spec.images);
  const after = new Set(target.spec.images);
  return facts([
    ["Images now", chips([...before.difference(after)])],
    ["Images afterwards", chips([...after.difference(before)])],
  ]);
}
