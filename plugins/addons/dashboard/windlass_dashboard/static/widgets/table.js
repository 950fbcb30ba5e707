// A sortable, searchable table. Only the rows in view exist in the DOM, so its cost does not depend on their number.

import { remember } from "../app/router.js";
import { keyOf } from "../cluster/collection.js";
import { h, update } from "../lib/dom.js";
import { pairs } from "./parts.js";
import { emptyState, gapsNote, partialState } from "./states.js";

const ROW_HEIGHT = 37; // as in widgets.css
const OVERSCAN_ROWS = 8;
const WRAPPED_ROWS_PER_STEP = 100;
const PHONE = matchMedia("(max-width: 720px)"); // as in widgets.css
const compareText = new Intl.Collator("en", { numeric: true }).compare;

/**
 * Return a table of the objects of `sources`, which are collections.
 *
 * `columns` is a list, or a function that returns one. A column has a `title` and a `value(row)` to show, sort and
 * search by. Optional: `cell(row)` to show instead, `order(row)` to sort by instead, `width` in pixels, and `isMinor`
 * to hide it on a phone. `rows()` replaces the sources' objects. `sort` is a column's title, after "-" for descending
 * order. `isPage` adds a search field, fills the page, and keeps the search and the order in the URL. `wraps` shows
 * long values whole. On a phone, every table wraps, and a row's cells flow like text, each with its column's title.
 */
export const table = (scope, options) => new Table(scope, options).element;

class Table {
  #options;
  #columns = [];
  #rows = [];
  #total = 0;
  #wrappedRows = WRAPPED_ROWS_PER_STEP;
  #search;
  #sort;
  #head = h("thead");
  #body = h("tbody");
  #table = h("table", { class: "list" }, this.#head, this.#body);
  #viewport = h("div", { class: "viewport", onscroll: () => this.#drawRows() }, this.#table);
  #status = h("div", { class: "live" });
  #count = h("span", { class: "muted" });

  constructor(scope, options) {
    this.#options = { sources: [], key: keyOf, empty: "Nothing here.", ...options };
    const { isPage, sort, toolbar } = this.#options;
    this.#search = (isPage && scope.query.q) || "";
    this.#sort = (isPage && scope.query.sort) || sort || "Name";
    this.element = h(
      "div",
      { class: isPage ? "table fill" : "table", onkeydown: (event) => this.#moveFocus(event) },
      isPage && h("div", { class: "toolbar" }, this.#searchField(), toolbar, this.#count),
      h("div", { class: "frame" }, this.#viewport, this.#status),
    );
    addEventListener("resize", () => this.#drawRows(), { signal: scope.signal });
    scope.onChange(() => this.#draw());
  }

  #searchField() {
    const oninput = ({ target }) => {
      this.#search = target.value;
      this.#viewport.scrollTop = 0;
      this.#draw();
      remember({ q: target.value });
    };
    return h("input", { type: "search", placeholder: "Search", "aria-label": "Search", value: this.#search, oninput });
  }

  #draw() {
    const { sources, columns, rows, empty } = this.#options;
    const pending = sources.length > 0 && partialState(sources);
    const all = pending ? [] : (rows?.() ?? sources.flatMap(({ items }) => items));
    this.#columns = (typeof columns === "function" ? columns() : columns).filter(Boolean);
    this.#total = all.length;
    this.#rows = this.#sorted(this.#matching(all));
    const shown = this.#rows.length.toLocaleString("en");
    const total = this.#total.toLocaleString("en");
    const nothing =
      this.#rows.length === 0 && emptyState(all.length > 0 ? `Nothing matches “${this.#search}”.` : empty);
    update(this.#count, !pending && (shown === total ? `${total} total` : `${shown} of ${total}`));
    update(this.#status, pending || [nothing, gapsNote(sources)]);
    this.#viewport.hidden = this.#rows.length === 0;
    this.#table.ariaRowCount = this.#rows.length + 1;
    this.#table.style.setProperty("--width", `${this.#columns.reduce((sum, { width = 200 }) => sum + width, 0)}px`);
    update(
      this.#head,
      h(
        "tr",
        this.#columns.map((column) => this.#header(column)),
      ),
    );
    this.#drawRows();
  }

  #matching(rows) {
    const words = this.#search.toLowerCase().split(/\s+/).filter(Boolean);
    if (words.length === 0) return rows;
    const searched = this.#columns.filter(({ isSearched = true }) => isSearched);
    return rows.filter((row) => {
      const text = [...searched.map(({ value }) => value(row)), ...pairs(row.metadata?.labels)].join(" ").toLowerCase();
      return words.every((word) => text.includes(word));
    });
  }

  #sorted(rows) {
    const column = this.#columns.find(({ title }) => title === this.#sort.replace(/^-/, "")) ?? this.#columns[0];
    const sign = this.#sort.startsWith("-") ? -1 : 1;
    const compare = (a, b) => (typeof a === "number" && typeof b === "number" ? a - b : compareText(a ?? "", b ?? ""));
    return rows
      .map((row) => ({ row, key: this.#options.key(row), order: (column.order ?? column.value)(row) }))
      .sort((a, b) => sign * compare(a.order, b.order) || (a.key < b.key ? -1 : 1));
  }

  #header({ title, width, isMinor }) {
    const direction = { [title]: "ascending", [`-${title}`]: "descending" }[this.#sort];
    const onclick = () => {
      this.#sort = direction === "ascending" ? `-${title}` : title;
      this.#draw();
      if (this.#options.isPage) remember({ sort: this.#sort });
    };
    return h(
      "th",
      { class: isMinor && "minor", style: width && `width: ${width}px`, "aria-sort": direction },
      h("button", { onclick }, title),
    );
  }

  #drawRows() {
    const wraps = Boolean(this.#options.wraps) || PHONE.matches;
    this.#table.classList.toggle("wraps", wraps);
    const [first, end] = wraps ? this.#wrappedRange() : this.#visibleRange();
    const rows = this.#rows.slice(first, end);
    const spacer = (count) => !wraps && h("tr", { "aria-hidden": "true", style: `height: ${count * ROW_HEIGHT}px` });
    update(
      this.#body,
      spacer(first),
      rows.map(({ row, key }, index) =>
        h(
          "tr",
          { key, "aria-rowindex": first + index + 2 },
          this.#columns.map((column) => cell(column, row)),
        ),
      ),
      spacer(this.#rows.length - first - rows.length),
    );
  }

  #visibleRange() {
    const visible = Math.ceil(innerHeight / ROW_HEIGHT);
    const top = Math.min(Math.floor(this.#viewport.scrollTop / ROW_HEIGHT), this.#rows.length - visible);
    const first = Math.max(0, top - OVERSCAN_ROWS);
    return [first, first + visible + 2 * OVERSCAN_ROWS];
  }

  /** The heights of wrapped rows are unknown, so they are drawn from the top, and more are added near the end. */
  #wrappedRange() {
    const { scrollTop, scrollHeight, clientHeight } = this.#viewport;
    const isNearEnd = scrollTop > 0 && scrollHeight - scrollTop < 2 * clientHeight;
    if (isNearEnd && this.#wrappedRows < this.#rows.length) this.#wrappedRows += WRAPPED_ROWS_PER_STEP;
    return [0, this.#wrappedRows];
  }

  #moveFocus(event) {
    if (!["ArrowDown", "ArrowUp"].includes(event.key) || event.target.matches("select")) return;
    const stops = [
      this.element.querySelector("input"),
      ...[...this.#body.rows].map((row) => row.querySelector("a")),
    ].filter(Boolean);
    const current = stops.indexOf(event.target.closest("tbody tr")?.querySelector("a") ?? event.target);
    stops[current + (event.key === "ArrowDown" ? 1 : -1)]?.focus();
    event.preventDefault();
  }
}

function cell({ title, value, cell: render, isMinor }, row) {
  const text = String(value(row) ?? "");
  const attributes = { class: isMinor && "minor", title: text.length > 16 && text, "data-label": title };
  return h("td", attributes, render ? render(row) : text);
}
