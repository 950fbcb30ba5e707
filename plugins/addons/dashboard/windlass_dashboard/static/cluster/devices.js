// The devices of a node and their holders. Each has `resource`, `id`, `model`, `isHealthy`, `message` and `holders`.
// A holder has `pod` (namespace and name) or `text`, and `note`. `isHealthy` is undefined if it is unknown.

const ANNOTATION = "windlass.dev/devices";
const WHOLE_DEVICE = 1000;
const MODEL_ATTRIBUTES = ["productName", "model"];

/** Return the devices of extended resources. A malformed annotation counts as none. */
export function resourceDevices(node, pods) {
  const byUid = new Map(pods.map(({ metadata }) => [metadata.uid, metadata]));
  const holder = ([uid, thousandths]) => ({
    pod: byUid.get(uid),
    text: uid,
    note: thousandths === WHOLE_DEVICE ? "" : `${thousandths / WHOLE_DEVICE}`,
  });
  try {
    return JSON.parse(node.metadata.annotations?.[ANNOTATION] ?? "[]").map(
      ({ resource, id, model, healthy, message, holders }) => ({
        resource: `${resource}`,
        id: `${id}`,
        model: `${model ?? ""}`,
        isHealthy: Boolean(healthy),
        message: `${message ?? ""}`,
        holders: Object.entries(holders ?? {}).map(holder),
      }),
    );
  } catch {
    return [];
  }
}

/** Return the devices in the latest generation of each pool. */
export function sliceDevices(slices, claims) {
  const uses = Map.groupBy(claims.flatMap(usesOf), ({ result }) => keyOf(result));
  const specs = slices.map(({ spec }) => spec);
  const isOutdated = ({ driver, pool }) =>
    specs.some(
      (other) => other.driver === driver && other.pool.name === pool.name && other.pool.generation > pool.generation,
    );
  return specs
    .filter((spec) => !isOutdated(spec))
    .flatMap(({ driver, pool, devices }) =>
      (devices ?? []).map((device) => {
        const used = uses.get(keyOf({ driver, pool: pool.name, device: device.name })) ?? [];
        const ready = used.map(readyCondition).find(Boolean);
        return {
          resource: driver,
          id: `${pool.name}/${device.name}`,
          model: modelOf(device),
          isHealthy: ready && ready.status === "True",
          message: ready?.message,
          holders: used.flatMap(claimHolders),
        };
      }),
    );
}

const keyOf = ({ driver, pool, device }) => JSON.stringify([driver, pool, device]);

const usesOf = (claim) => (claim.status?.allocation?.devices?.results ?? []).map((result) => ({ claim, result }));

function modelOf({ attributes }) {
  const named = Object.entries(attributes ?? {}).find(([name]) => MODEL_ATTRIBUTES.includes(name.split("/").at(-1)));
  return named?.[1].string ?? "";
}

/** Return the condition that a driver may set in a claim. A ResourceSlice has no health. */
function readyCondition({ claim, result }) {
  const reported = claim.status.devices?.find((device) => keyOf(device) === keyOf(result));
  return reported?.conditions?.find(({ type, status }) => type === "Ready" && status !== "Unknown");
}

function claimHolders({ claim: { metadata, status }, result }) {
  const note = result.adminAccess ? "admin access" : "";
  const pods = (status.reservedFor ?? []).map(({ name }) => ({ pod: { namespace: metadata.namespace, name }, note }));
  return pods.length ? pods : [{ text: `claim ${metadata.namespace}/${metadata.name}`, note }];
}
