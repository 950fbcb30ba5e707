// Prepares objects for display: without managed fields, and with the values of Secrets hidden.

const LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration";
export const HIDDEN = "(hidden)";

export const isSecret = (object) => object.kind === "Secret" && object.apiVersion === "v1";

export function withoutManagedFields({ apiVersion, kind, metadata: { managedFields, ...metadata }, ...rest }) {
  return { apiVersion, kind, metadata, ...rest };
}

/** Return an object without the fields that the server maintains. */
export function desiredState({ apiVersion, kind, metadata, status, ...content }) {
  const { managedFields, uid, resourceVersion, generation, creationTimestamp, ...written } = metadata;
  return { apiVersion, kind, metadata: written, ...content };
}

/** Hide a Secret's values, and the annotations that can contain them. Values that differ from `previous` are marked. */
export function redacted(object, previous) {
  if (!isSecret(object)) return object;
  const hide = (values, before, isSensitive) =>
    values &&
    Object.fromEntries(
      Object.entries(values).map(([key, value]) => {
        const isChanged = before?.[key] !== undefined && before[key] !== value;
        if (!isSensitive(key, value)) return [key, value];
        return [key, isChanged ? "(hidden, changed)" : HIDDEN];
      }),
    );
  const copiesData = (key, value) => key === LAST_APPLIED || /"(data|stringData)"/.test(value);
  const annotations = hide(object.metadata.annotations, previous?.metadata.annotations, copiesData);
  const data = hide(object.data, previous?.data, () => true);
  return { ...object, metadata: { ...object.metadata, ...(annotations && { annotations }) }, ...(data && { data }) };
}
