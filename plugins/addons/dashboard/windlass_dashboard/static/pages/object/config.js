// ConfigMaps and Secrets. A Secret's value enters the page only when the user asks for it.

import { isSecret } from "../../cluster/redaction.js";
import { h } from "../../lib/dom.js";
import { bytes } from "../../lib/units.js";
import { card, muted } from "../../widgets/parts.js";
import { emptyState } from "../../widgets/states.js";
import { detailsCard, historyCards } from "./generic.js";

export const CONFIG_VIEW = {
  overview(scope, current) {
    const revealed = new Set();
    const secretEntry = ([key, encoded]) => {
      const onclick = () => {
        if (revealed.has(key)) revealed.delete(key);
        else revealed.add(key);
        scope.refresh();
      };
      const verb = revealed.has(key) ? "Hide" : "Show";
      return entry(
        key,
        revealed.has(key) && decode(encoded),
        h("button", { onclick, "aria-label": `${verb} ${key}` }, verb),
      );
    };
    return scope.live(() => {
      const object = current();
      const entries = [
        ...Object.entries(object.data ?? {}).map(isSecret(object) ? secretEntry : ([key, text]) => entry(key, text)),
        ...Object.entries(object.binaryData ?? {}).map(([key, encoded]) => entry(key, decode(encoded))),
      ];
      return [
        card("Data", entries.length > 0 ? entries : emptyState("No keys.")),
        detailsCard(object, [
          ["Type", object.type],
          ["Immutable", object.immutable && "Yes"],
        ]),
        historyCards(scope, object),
      ];
    });
  },
};

function entry(key, text, button) {
  return h(
    "div",
    { key, class: "entry" },
    h("div", { class: "toolbar" }, h("strong", key), button, text === "" && muted("empty")),
    text && h("pre", { class: "code", tabindex: 0 }, text),
  );
}

function decode(encoded) {
  const data = Uint8Array.from(atob(encoded ?? ""), (character) => character.charCodeAt(0));
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(data);
  } catch {
    return `(${bytes(data.length)} of binary data)`;
  }
}
