// The tab with an object's YAML.

import { isSecret, redacted, withoutManagedFields } from "../../cluster/redaction.js";
import { h } from "../../lib/dom.js";
import { yamlLines } from "../../lib/yaml.js";
import { yamlBlock } from "../../widgets/code.js";
import { card, checkbox } from "../../widgets/parts.js";

export function yamlTab(scope, current) {
  const shown = { secrets: false, managedFields: false };
  const toggle = (label, name) =>
    checkbox(label, false, (isChecked) => {
      shown[name] = isChecked;
      scope.refresh();
    });
  const lines = () => {
    const object = shown.secrets ? current() : redacted(current());
    return yamlLines(shown.managedFields ? object : withoutManagedFields(object));
  };
  return [
    h(
      "div",
      { class: "toolbar" },
      h("button", { onclick: () => navigator.clipboard.writeText(`${lines().join("\n")}\n`) }, "Copy"),
      toggle("Managed fields", "managedFields"),
      isSecret(current()) && toggle("Show secret values", "secrets"),
    ),
    card(
      null,
      scope.live(() => yamlBlock(lines())),
    ),
  ];
}
