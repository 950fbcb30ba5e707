// The gate that holds back a workload's rollout, such as a Compose service's wait for its migration.

const GATE = "windlass.dev/gate";
const OPENED = "windlass.dev/gate-opened";
const WAITING = "windlass.dev/gate-waiting";
const FAILED = "windlass.dev/gate-failed";

/** The annotations of a patch that removes the gate. */
export const NO_GATE = { [GATE]: null, [OPENED]: null, [WAITING]: null, [FAILED]: null };

/** Return `{hasFailed, reason}` if the workload has a closed gate, or else null. */
export function closedGate({ metadata }) {
  const annotations = metadata.annotations ?? {};
  if (!(GATE in annotations) || annotations[GATE] === annotations[OPENED]) return null;
  const reason = annotations[FAILED] ?? annotations[WAITING] ?? "its gate is closed";
  return { hasFailed: FAILED in annotations, reason };
}
