// The names that other plugins' pages may import. They stay compatible between releases; see docs/dashboard.md.

export { objectHref } from "./app/router.js";
export { request } from "./cluster/api.js";
export { h } from "./lib/dom.js";
export { confirmAction } from "./widgets/dialog.js";
export { age, badge, card, facts, heading } from "./widgets/parts.js";
export { table } from "./widgets/table.js";
