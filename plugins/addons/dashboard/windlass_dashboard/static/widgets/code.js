// YAML and diffs.

import { desiredState, redacted } from "../cluster/redaction.js";
import { diffLines } from "../lib/diff.js";
import { h } from "../lib/dom.js";
import { isEqual, sortedKeys } from "../lib/patch.js";
import { yamlLines } from "../lib/yaml.js";
import { note } from "./parts.js";

const KEY = /^([ -]*)([\w./-]+:)( .*|)$/;
const CHANGES = { "+": "added", "-": "removed", "…": "skipped" };

export function yamlBlock(lines) {
  const highlighted = (line) => {
    const [, indent, key, rest] = KEY.exec(line) ?? [];
    return key ? [indent, h("b", key), `${rest}\n`] : `${line}\n`;
  };
  return h("pre", { class: "code", tabindex: 0 }, lines.map(highlighted));
}

/** Return the diff of two values as YAML. `before` may be undefined. A different order of keys is no change. */
export function valueDiff(before, after) {
  if (isEqual(before, after)) return note("There are no differences.");
  const linesOf = (value) => (value === undefined ? [] : yamlLines(sortedKeys(value)));
  return h(
    "pre",
    { class: "code diff", tabindex: 0 },
    diffLines(linesOf(before), linesOf(after)).map(([sign, line]) =>
      h("div", { class: CHANGES[sign] }, `${sign} ${line}`),
    ),
  );
}

/** Return the diff of a write, with the values of Secrets hidden. `stored` is undefined for a new object. */
export const objectDiff = (stored, result) =>
  valueDiff(stored && desiredState(redacted(stored)), desiredState(redacted(result, stored)));
