// The lifetime of one page: its watches, its permission checks, and the regions that are redrawn when they change.
//
// A page builds its elements once. Whatever depends on the cluster goes into `live`, whose function runs again after
// every change. `watch` and `can` remember their results, so such a function may call them each time.

import { isAllowed } from "../cluster/api.js";
import { subscribe } from "../cluster/collection.js";
import { h, update } from "../lib/dom.js";
import { sleep, throttled } from "../lib/timing.js";
import { errorState } from "../widgets/states.js";

const RECHECK_MILLISECONDS = 5000;

export class Scope {
  #stop = new AbortController();
  #draws = new Set();
  #remembered = new Map();

  constructor(query = {}) {
    /** The URL's parameters. */
    this.query = query;
    /** The selected namespace, or "" for all. */
    this.namespace = query.namespace ?? "";
    /** Aborts when the user leaves the page. */
    this.signal = this.#stop.signal;
    /** Redraw soon. */
    this.refresh = throttled(() => this.redraw());
  }

  redraw() {
    for (const draw of this.#draws) contained(draw);
  }

  close() {
    this.#stop.abort();
    this.#draws.clear();
  }

  /** Return a live collection, with `items`, `isLoaded` and `error`. See `subscribe` for the query. */
  watch(id, query = {}) {
    const given = Object.fromEntries(Object.entries(query).filter(([, value]) => value));
    return this.#once(["watch", id, given], () => subscribe(id, given, this.refresh, this.signal));
  }

  /** Return whether the user may do something, or undefined until that is known. See `isAllowed`. */
  can(verb, id, { namespace, name } = {}) {
    return this.#once(["can", verb, id, namespace, name], () => {
      const result = {};
      const check = async () => {
        try {
          result.isAllowed = await isAllowed(verb, id, { namespace, name });
        } catch (error) {
          if (error.isTransient) {
            await sleep(RECHECK_MILLISECONDS, this.signal);
            if (!this.signal.aborted) await check();
            return;
          }
          result.isAllowed = true; // the review itself is rejected, so let the action show the API server's decision
        }
        this.refresh();
      };
      check();
      return result;
    }).isAllowed;
  }

  /** Like `can`, for listing a served resource in the selected namespace. */
  canList({ id, namespaced }) {
    return this.can("list", id, { namespace: namespaced ? this.namespace : undefined });
  }

  /** Call a function now and after every change. */
  onChange(draw) {
    if (this.signal.aborted) return;
    this.#draws.add(draw);
    draw();
  }

  /** Return a region that shows the result of `render`. Elements with state, such as tables, belong outside it. */
  live(render) {
    const region = h("div", { class: "live" });
    this.onChange(() => update(region, contained(render)));
    return region;
  }

  /** Return a region that shows `placeholder()` until that returns nothing, and from then on `build()`, built once. */
  once(placeholder, build) {
    const region = h("div", { class: "live" });
    const draw = () => {
      const waiting = placeholder();
      if (waiting) return update(region, waiting);
      this.#draws.delete(draw);
      update(region); // empty it first, or the placeholder's elements would be reused for those that `build` returns
      update(region, contained(build));
    };
    this.onChange(draw);
    return region;
  }

  #once(parts, create) {
    const key = JSON.stringify(parts);
    if (!this.#remembered.has(key)) this.#remembered.set(key, create());
    return this.#remembered.get(key);
  }
}

/** Show an exception in place, so that one unexpected object does not blank the page. */
function contained(render) {
  try {
    return render();
  } catch (error) {
    reportError(error);
    return errorState(error);
  }
}
