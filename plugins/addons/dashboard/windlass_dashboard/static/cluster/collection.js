// A live copy of a collection: one list, then a watch. Pages share collections, which outlive them briefly.

import { backoff, sleep } from "../lib/timing.js";
import { request, withQuery } from "./api.js";
import { ApiError } from "./gateway.js";
import { pathOf, resource } from "./resources.js";
import { stream } from "./streams.js";

const TABLE = "application/json;as=Table;g=meta.k8s.io;v=v1,application/json";
const PAGE_SIZE = 1000;
const LINGER_MILLISECONDS = 30_000;
const shared = new Map();

/**
 * Return the collection for a query, and call `listener` after each change until the signal aborts.
 * The query has `namespace`, `labelSelector`, `fieldSelector`, and `asTable` for metadata with kubectl's `cells`.
 */
export function subscribe(id, query, listener, signal) {
  const key = JSON.stringify([id, query]);
  if (!shared.has(key)) shared.set(key, new Collection(id, query, () => shared.delete(key)));
  const collection = shared.get(key);
  collection.listen(listener, signal);
  return collection;
}

/** Return the error that interrupts a collection, if any does. */
export const outage = () => [...shared.values()].find(({ error }) => error?.isTransient)?.error;

/** Dispatches `change` when the result of `outage` may have changed. */
export const outages = new EventTarget();

class Collection {
  isLoaded = false;
  error = null;
  columns = [];
  #objects = new Map();
  #items = null;
  #version = "";
  #listeners = new Set();
  #stop = new AbortController();
  #lingering;
  #onClose;

  constructor(id, query, onClose) {
    this.id = id;
    this.#onClose = onClose;
    this.#run(resource(id), query);
  }

  /** The objects. The array is replaced, never changed. */
  get items() {
    this.#items ??= [...this.#objects.values()];
    return this.#items;
  }

  listen(listener, signal) {
    clearTimeout(this.#lingering);
    this.#listeners.add(listener);
    const leave = () => {
      this.#listeners.delete(listener);
      if (this.#listeners.size > 0) return;
      if (this.error) this.#close();
      else this.#lingering = setTimeout(() => this.#close(), LINGER_MILLISECONDS);
    };
    // An asynchronous page may subscribe after the user has left it.
    if (signal.aborted) leave();
    else signal.addEventListener("abort", leave);
  }

  #close() {
    this.#stop.abort();
    this.#onClose();
    outages.dispatchEvent(new Event("change"));
  }

  async #run(served, { namespace, asTable, ...selectors }) {
    const { signal } = this.#stop;
    if (!served) return this.#setError(new ApiError({ code: 404, message: `this cluster does not serve ${this.id}` }));
    for (let failures = 0; !signal.aborted; await sleep(backoff(failures), signal)) {
      try {
        const source = {
          served,
          path: pathOf(served, { namespace }),
          selectors,
          accept: asTable ? TABLE : "application/json",
        };
        if (!this.#version) await this.#list(source, signal);
        if (!served.verbs.includes("watch")) return this.#setError(null);
        await this.#watch(source, signal, () => (failures = 0));
      } catch (error) {
        failures++;
        if (error.code === 410 || error.status?.details?.causes?.[0]?.reason === "ResourceVersionTooLarge") {
          this.#version = ""; // the watch cannot resume, so list again
          continue;
        }
        this.#setError(error);
        if (!error.isTransient) return;
      }
    }
  }

  async #list({ served, path, selectors, accept }, signal) {
    const objects = new Map();
    let page;
    do {
      const query = { ...selectors, limit: PAGE_SIZE, continue: page?.metadata.continue };
      page = await request(path, { query, accept, signal });
      for (const object of page.rows ? this.#rowsOf(page) : (page.items ?? [])) {
        object.kind ??= served.kind; // the items of a list have no type
        object.apiVersion ??= page.apiVersion;
        objects.set(keyOf(object), object);
      }
    } while (page.metadata?.continue);
    this.#objects = objects;
    this.#version = page.metadata?.resourceVersion;
    this.isLoaded = true;
    this.#notify();
  }

  #watch({ path, selectors, accept }, signal, onOpen) {
    const query = { ...selectors, watch: true, allowWatchBookmarks: true, resourceVersion: this.#version };
    return stream(withQuery(path, query), {
      accept,
      signal,
      onOpen: () => {
        onOpen();
        this.#setError(null);
      },
      onLines: (lines) => {
        for (const line of lines) this.#apply(JSON.parse(line));
      },
    });
  }

  #apply({ type, object: sent }) {
    if (type === "ERROR") throw new ApiError(sent);
    this.#version = sent.metadata.resourceVersion;
    if (type === "BOOKMARK") return;
    for (const object of sent.kind === "Table" && sent.rows ? this.#rowsOf(sent) : [sent]) {
      if (type === "DELETED") this.#objects.delete(keyOf(object));
      else this.#objects.set(keyOf(object), object);
    }
    this.#notify();
  }

  #rowsOf(table) {
    if (table.columnDefinitions?.length) this.columns = table.columnDefinitions;
    return table.rows.map(({ object, cells }) => ({ metadata: object.metadata, cells }));
  }

  #setError(error) {
    if (error === this.error) return;
    this.error = error;
    this.#notify();
    outages.dispatchEvent(new Event("change"));
  }

  #notify() {
    this.#items = null;
    for (const listener of this.#listeners) listener();
  }
}

export const keyOf = ({ metadata }) => `${metadata.namespace ?? ""}/${metadata.name}`;
