// Repeats a request for data that has no watch.

import { sleep } from "../lib/timing.js";
import { request } from "./api.js";

const RETRY_MILLISECONDS = 3000;
const QUICK_RETRIES = 5;
/** Without a limit, a frozen server would leave the last response on the page as if it were current. */
const TIMEOUT_MILLISECONDS = 30_000;
/** The pause is at least this many times the last response time, so that open tabs cannot keep a slow server busy. */
const PAUSE_FACTOR = 4;
const MAX_PAUSE_MILLISECONDS = 30_000;

/** Poll a path while the page is open and its tab is visible. Returns {latest, error}, which it updates. */
export function poll(scope, path, { query, intervalMilliseconds, onResponse }) {
  const state = { latest: null, error: null };
  const update = async () => {
    const signal = AbortSignal.any([scope.signal, AbortSignal.timeout(TIMEOUT_MILLISECONDS)]);
    try {
      state.latest = await request(path, { query, signal });
      state.error = null;
      onResponse?.(state.latest);
    } catch (error) {
      state.latest = null;
      state.error = error;
    }
    scope.refresh();
  };
  const run = async () => {
    for (let attempt = 0; !scope.signal.aborted && state.error?.code !== 403; attempt++) {
      await untilVisible();
      const started = performance.now();
      await update();
      const interval = state.error && attempt < QUICK_RETRIES ? RETRY_MILLISECONDS : intervalMilliseconds;
      const relief = Math.min(PAUSE_FACTOR * (performance.now() - started), MAX_PAUSE_MILLISECONDS);
      await sleep(Math.max(interval, relief), scope.signal);
    }
  };
  run();
  return state;
}

export async function untilVisible() {
  while (document.hidden) {
    await new Promise((resolve) => document.addEventListener("visibilitychange", resolve, { once: true }));
  }
}
