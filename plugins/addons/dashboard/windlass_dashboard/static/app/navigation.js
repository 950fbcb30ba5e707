// The links to the pages, in groups. Pages that the user may not open are left out.

import { resource } from "../cluster/resources.js";
import { h } from "../lib/dom.js";
import { currentRoute, href } from "./router.js";
import { sectionOf, sections } from "./routes.js";

/** The last known result for each section, so that the links stay while another namespace is checked. */
const permitted = new Map();

function isPermitted(shell, { segments, requires }) {
  if (!requires) return true;
  const key = segments.join("/");
  for (const [verb, id] of requires) {
    const namespace = resource(id.split("/")[0])?.namespaced ? currentRoute().query.namespace : undefined;
    const isAllowed = shell.can(verb, id, { namespace });
    if (isAllowed === undefined) return permitted.get(key) ?? false;
    if (isAllowed) {
      permitted.set(key, true);
      return true;
    }
  }
  permitted.set(key, false);
  return false;
}

export const permittedSections = (shell) => sections().filter((section) => isPermitted(shell, section));

export function navigation(shell) {
  const current = sectionOf(currentRoute().segments)?.segments.join("/");
  const entry = ({ title, segments }) => {
    const key = segments.join("/");
    return h("a", { key, href: href(segments), "aria-current": key === current && "page" }, title);
  };
  return [...Map.groupBy(sections(), ({ group = "" }) => group)].map(([group, all]) => {
    const shown = all.filter((section) => isPermitted(shell, section));
    return shown.length > 0 && h("div", { key: group, class: "group" }, group && h("span", group), shown.map(entry));
  });
}
