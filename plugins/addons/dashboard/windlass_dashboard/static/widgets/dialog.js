// Modal dialogs.

import { h, update } from "../lib/dom.js";
import { callout } from "./parts.js";
import { loadingState } from "./states.js";

/** Show the content that `build(close, signal)` returns. The signal aborts when the dialog closes. */
export function showDialog(title, build) {
  const closed = new AbortController();
  const dialog = h("dialog", { "aria-label": title });
  const close = () => dialog.close();
  dialog.onclose = () => {
    closed.abort();
    dialog.remove();
  };
  addEventListener("hashchange", close, { signal: closed.signal });
  document.body.append(update(dialog, h("h2", title), build(close, closed.signal)));
  dialog.showModal();
}

/**
 * Ask for confirmation, then call `run({signal, report})`. `report(content)` shows progress, and Cancel aborts the
 * signal. The dialog closes when `run` resolves, and shows its error otherwise. If `body` is a promise, the user cannot
 * confirm before it is shown.
 */
export function confirmAction({ title, body, verb, isDestructive = false, run }) {
  showDialog(title, (close, signal) => {
    const status = h("div", { role: "status" });
    const report = (content) => update(status, content);
    const confirm = h("button", { class: isDestructive ? "danger" : "primary" }, verb);
    const onsubmit = async (event) => {
      event.preventDefault();
      confirm.disabled = true;
      report(null);
      try {
        await run({ signal, report });
        close();
      } catch (error) {
        report(callout("bad", error.message));
        confirm.disabled = false;
      }
    };
    return h(
      "form",
      { onsubmit },
      body instanceof Promise ? awaited(body, confirm) : body,
      status,
      h("footer", h("button", { type: "button", onclick: close }, "Cancel"), confirm),
    );
  });
}

function awaited(body, confirm) {
  const region = h("div", { class: "live" }, loadingState("Checking…"));
  confirm.disabled = true;
  body.then((content) => {
    update(region, content);
    confirm.disabled = false;
  });
  return region;
}
