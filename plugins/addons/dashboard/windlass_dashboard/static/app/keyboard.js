// Keyboard shortcuts.

import { h } from "../lib/dom.js";
import { showDialog } from "../widgets/dialog.js";
import { facts } from "../widgets/parts.js";
import { permittedSections } from "./navigation.js";
import { href } from "./router.js";
import { sections } from "./routes.js";

const TARGETS = { "/": "main input[type=search]", n: "#namespace" };

export function showShortcuts(shell) {
  const keys = (...names) => names.map((name) => h("kbd", name));
  showDialog("Keyboard shortcuts", (close) => [
    facts([
      [keys("/"), "Search"],
      [keys("n"), "Choose the namespace"],
      [keys("↓", "↑"), "Move from the search through the rows"],
      [keys("Ctrl+Enter"), "Preview the text of an editor"],
      [keys("Shift+Tab"), "Leave the terminal"],
      ...permittedSections(shell)
        .filter(({ key }) => key)
        .map(({ key, title }) => [keys("g", key), title]),
    ]),
    h("footer", h("button", { onclick: close }, "Close")),
  ]);
}

export function listenForShortcuts(shell) {
  let previous = "";
  const onKey = (event) => {
    const isTyping = event.target.closest?.("input, textarea, select, dialog");
    if (isTyping || event.ctrlKey || event.metaKey || event.altKey) return;
    const section = previous === "g" && sections().find(({ key }) => key === event.key);
    previous = event.key;
    if (section) location.hash = href(section.segments);
    else if (event.key === "?") showShortcuts(shell);
    else if (event.key in TARGETS) document.querySelector(TARGETS[event.key])?.focus();
    else return;
    event.preventDefault();
  };
  addEventListener("keydown", onKey, { signal: shell.signal });
}
