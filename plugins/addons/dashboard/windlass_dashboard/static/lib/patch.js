// JSON merge patches (RFC 7386): maps are merged, null removes a key, and every other value, such as a list, is
// replaced.

export const isMap = (value) => typeof value === "object" && value !== null && !Array.isArray(value);

/** Return a copy whose maps have their keys in order. */
export function sortedKeys(value) {
  if (Array.isArray(value)) return value.map(sortedKeys);
  if (!isMap(value)) return value;
  return Object.fromEntries(
    Object.keys(value)
      .sort()
      .map((key) => [key, sortedKeys(value[key])]),
  );
}

export const isEqual = (a, b) => JSON.stringify(sortedKeys(a)) === JSON.stringify(sortedKeys(b));

/** A key such as `constructor` must not find what every object inherits. */
const member = (value, key) => (isMap(value) && Object.hasOwn(value, key) ? value[key] : undefined);

/** Return the patch that turns one map into another. */
export function mergePatch(before, after) {
  const keys = new Set([...Object.keys(before), ...Object.keys(after)]);
  const changed = [...keys].filter((key) => !isEqual(member(before, key), member(after, key)));
  return Object.fromEntries(
    changed.map((key) => {
      const old = member(before, key);
      const value = member(after, key) ?? null;
      return [key, isMap(old) && isMap(value) ? mergePatch(old, value) : value];
    }),
  );
}

/** Return the paths at which a patch of `base` would replace a value that is no longer the same in `latest`. */
export function overwrittenPaths(patch, base, latest, path = []) {
  return Object.entries(patch).flatMap(([key, value]) => {
    const old = member(base, key);
    const current = member(latest, key);
    if (isMap(value)) return overwrittenPaths(value, old, current, [...path, key]);
    return isEqual(old, current) || isEqual(value, current ?? null) ? [] : [[...path, key].join(".")];
  });
}

/** Return every string, number and boolean within a value, each as [path, value]. */
export function leavesOf(value, path = []) {
  if (typeof value !== "object") return [[path.join("."), value]];
  return Object.entries(value ?? {}).flatMap(([key, item]) => leavesOf(item, [...path, key]));
}
