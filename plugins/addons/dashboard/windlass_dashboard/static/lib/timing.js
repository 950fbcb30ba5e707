// Waiting and rate limiting.

/** Resolve after a delay, or as soon as the signal aborts. */
export function sleep(milliseconds, signal) {
  return new Promise((resolve) => {
    const finish = () => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", finish);
      resolve();
    };
    const timer = setTimeout(finish, signal?.aborted ? 0 : milliseconds);
    signal?.addEventListener("abort", finish);
  });
}

/** Return the delay before the next attempt, after a number of consecutive failures. */
export const backoff = (failures) => Math.min(500 * 2 ** failures, 8000);

/**
 * Return a function that schedules `draw` for the next frame. A hidden tab draws nothing.
 * After each call it pauses for at least four times its duration, so that a busy cluster cannot block input.
 */
export function throttled(draw, minPauseMilliseconds = 100) {
  let isScheduled = false;
  let earliest = 0;
  const run = () => {
    isScheduled = false;
    const started = performance.now();
    draw();
    earliest = performance.now() + Math.max(minPauseMilliseconds, 4 * (performance.now() - started));
  };
  return () => {
    if (isScheduled) return;
    isScheduled = true;
    setTimeout(() => requestAnimationFrame(run), earliest - performance.now());
  };
}
