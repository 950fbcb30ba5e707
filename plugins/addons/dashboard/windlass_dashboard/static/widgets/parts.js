// Small elements that every page uses.

import { h } from "../lib/dom.js";
import { duration } from "../lib/units.js";

const MAX_NAMES = 8;

export const heading = (title, ...rest) => h("div", { class: "heading" }, h("h1", title), rest);

export const card = (title, ...content) =>
  h("section", { class: "card", "aria-label": title }, title && h("h2", title), content);

/** Return a status label. `level` is ok, busy, bad or idle. */
export const badge = ({ level, label, reason }) => h("span", { class: `badge ${level}`, title: reason || null }, label);

export const callout = (level, ...content) => h("p", { class: `callout ${level}` }, content);

export const link = (href, text) => (href ? h("a", { href }, text) : text);

/** Return a message of the server as text, with its `quoted commands` as code. */
export const prose = (text) => text.split(/`([^`\n]+)`/).map((part, index) => (index % 2 ? h("code", part) : part));

/** Return why the server rejected an object: its `message`, and optionally the `line` and a `hint`. */
export function rejectionCallout({ message, line, hint }) {
  const original = [line && `Line ${line}: `, prose(message)];
  if (!hint) return callout("bad", original);
  // The hint comes first, because it is in the user's terms.
  return callout("bad", h("span", { class: "hint" }, h("strong", "Hint: "), prose(hint)), muted(original));
}

/** Return the names of the first few objects, with their namespaces. */
export function namesOf(objects) {
  const nameOf = ({ metadata: { namespace, name } }) => (namespace ? `${namespace}/${name}` : name);
  const names = objects.slice(0, MAX_NAMES).map(nameOf);
  return names.join(", ") + (objects.length > MAX_NAMES ? ` and ${objects.length - MAX_NAMES} more` : "");
}

export const note = (...content) => h("p", { class: "note" }, content);

export const muted = (...content) => h("span", { class: "muted" }, content);

/** Return a list of [name, value] pairs, without those that have no value. */
export function facts(pairs) {
  const present = pairs.filter(([, value]) => value === 0 || (value && value.length !== 0));
  return h(
    "dl",
    { class: "facts" },
    present.map(([name, value]) => [h("dt", name), h("dd", [value])]),
  );
}

export const chips = (texts) => texts.map((text) => h("span", { class: "chip" }, text));

export const pairs = (map = {}) => Object.entries(map).map(([key, value]) => (value === "" ? key : `${key}=${value}`));

/** Return links to the views of a page. Each entry has `title`, `href` and `isCurrent`. */
export function tabs(entries) {
  return h(
    "nav",
    { class: "tabs", "aria-label": "Views" },
    entries.map(({ title, href, isCurrent }) => h("a", { href, "aria-current": isCurrent && "page" }, title)),
  );
}

/** Return a short table whose cells may wrap, and are stacked on a phone. For long lists, see `table`. */
export function grid(titles, rows) {
  const headers = titles.map((title) => h("th", title));
  const cell = (content, index) => h("td", { "data-label": titles[index] || null }, [content]);
  const row = (contents) => h("tr", contents.map(cell));
  const table = h("table", { class: "grid" }, h("thead", h("tr", headers)), h("tbody", rows.map(row)));
  return h("div", { class: "scroll-x" }, table);
}

export function checkbox(label, isChecked, onChange) {
  const onchange = ({ target }) => onChange(target.checked);
  const input = h("input", { type: "checkbox", checked: isChecked, onchange });
  return h("label", { class: "check" }, input, label);
}

/** Return a field to choose one of `values`. `textOf` returns the text of one. */
export function select(label, values, chosen, onChange, textOf = String) {
  const option = (value) => h("option", { value, selected: value === chosen }, textOf(value));
  return h("select", { "aria-label": label, onchange: ({ target }) => onChange(target.value) }, values.map(option));
}

/** Return the time since a timestamp. It keeps counting. */
export function age(timestamp) {
  return timestamp
    ? h("time", { datetime: timestamp, title: new Date(timestamp).toLocaleString() }, since(timestamp))
    : "";
}

const since = (timestamp) => duration(Date.now() - Date.parse(timestamp));

export function startAges() {
  setInterval(() => {
    if (document.hidden) return;
    for (const { firstChild, dateTime } of document.querySelectorAll("time")) {
      if (firstChild.data !== since(dateTime)) firstChild.data = since(dateTime);
    }
  }, 1000);
}
