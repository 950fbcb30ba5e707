// Builds and updates the DOM. A string always becomes a text node: nothing in the dashboard parses HTML.

const SVG = "http://www.w3.org/2000/svg";
const HANDLERS = ["onclick", "onchange", "oninput"];
const keys = new WeakMap();

/**
 * Return an element: h("a", {href}, "text", child, [more]). The attributes are optional.
 * Wrap a value that might be an object, such as a custom resource's field, in an array: it would be taken for them.
 * Children and attributes that are null, undefined or false are left out. `key` identifies the element for `update`.
 */
export const h = (tag, ...rest) => fill(document.createElement(tag), rest);
export const svg = (tag, ...rest) => fill(document.createElementNS(SVG, tag), rest);

/** Make a parent's children equal to new ones. Existing elements are reused, so focus and selection survive. */
export function update(parent, ...children) {
  const existing = [...parent.childNodes];
  const keyed = new Map(existing.filter((node) => keys.has(node)).map((node) => [keys.get(node), node]));
  const unkeyed = existing.filter((node) => !keys.has(node));
  const next = toNodes(children).map((node) => {
    const old = keys.has(node) ? keyed.get(keys.get(node)) : unkeyed.shift();
    keyed.delete(keys.get(node));
    return old?.nodeName === node.nodeName ? patch(old, node) : node;
  });
  const kept = new Set(next);
  for (const node of existing) {
    if (!kept.has(node)) node.remove();
  }
  let cursor = parent.firstChild;
  for (const node of next) {
    if (node === cursor) cursor = cursor.nextSibling;
    else parent.insertBefore(node, cursor);
  }
  return parent;
}

function fill(element, rest) {
  const attributes = rest[0]?.constructor === Object ? rest.shift() : {};
  for (const [name, value] of Object.entries(attributes)) {
    if (isAbsent(value)) continue;
    if (name === "key") keys.set(element, value);
    else if (name.startsWith("on")) element[name] = value;
    else setAttribute(element, name, value === true ? "" : value);
  }
  for (const node of toNodes(rest)) element.append(node);
  return element;
}

function patch(old, node) {
  if (old.nodeType === Node.TEXT_NODE) {
    if (old.data !== node.data) old.data = node.data;
    return old;
  }
  if (old instanceof HTMLDetailsElement) node.open = old.open; // the user opens and closes it
  for (const name of old.getAttributeNames()) {
    if (!node.hasAttribute(name)) old.removeAttribute(name);
  }
  for (const { name, value } of node.attributes) {
    if (old.getAttribute(name) !== value) setAttribute(old, name, value);
  }
  for (const name of HANDLERS) old[name] = node[name];
  const chosen = node instanceof HTMLSelectElement ? node.value : null; // moving options changes which one is selected
  update(old, [...node.childNodes]);
  if (chosen !== null && old.value !== chosen) old.value = chosen;
  return old;
}

function setAttribute(element, name, value) {
  if (name === "style")
    element.style.cssText = value; // the security policy forbids the attribute
  else element.setAttribute(name, value);
}

const isAbsent = (value) => value === null || value === undefined || value === false;

function toNodes(children) {
  const present = children.flat(Infinity).filter((child) => !isAbsent(child) && child !== "");
  return present.map((child) => (child instanceof Node ? child : document.createTextNode(child)));
}
