// Checks that the API server still responds. The watches of a frozen one stay open, and look like a quiet cluster.

import { sleep } from "../lib/timing.js";
import { request } from "./api.js";
import { untilVisible } from "./polling.js";

const INTERVAL_MILLISECONDS = 3000;
const TIMEOUT_MILLISECONDS = 5000;

/** Check until the scope closes. Returns {error}, which it updates. */
export function checkLiveness(scope) {
  const state = { error: null };
  const run = async () => {
    while (!scope.signal.aborted) {
      const signal = AbortSignal.timeout(TIMEOUT_MILLISECONDS);
      const error = await request("/livez", { accept: "*/*", signal }).then(
        () => null,
        (failure) => (failure.isTransient ? failure : null),
      );
      if (error || state.error) scope.refresh();
      state.error = error;
      await sleep(INTERVAL_MILLISECONDS, scope.signal);
      await untilVisible();
    }
  };
  run();
  return state;
}
