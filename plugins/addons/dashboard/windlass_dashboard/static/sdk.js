// The names that other plugins' pages may import. They stay compatible between releases; see docs/reference/tool_plugins.md.

export { objectHref } from "./app/router.js";
export { webUrl } from "./cluster/addresses.js";
export { request } from "./cluster/api.js";
export { poll } from "./cluster/polling.js";
export { h } from "./lib/dom.js";
export { bytes, quantity } from "./lib/units.js";
export { confirmAction } from "./widgets/dialog.js";
export { logsPanel } from "./widgets/logs.js";
export { age, badge, callout, card, facts, grid, heading } from "./widgets/parts.js";
export { table } from "./widgets/table.js";
export { usagePlots } from "./widgets/timeline.js";
