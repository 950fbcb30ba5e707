// Runs a CronJob outside its schedule, as `kubectl create job --from` does.

import { request } from "./api.js";
import { pathOf, resource } from "./resources.js";

/** A Job's name has at most 63 characters, including `-manual-` and five random ones. */
const MAX_PREFIX_CHARACTERS = 50;

/** Create a Job from the CronJob's template, and return it. Throws ApiError. */
export function runNow({ apiVersion, kind, metadata: { name, namespace, uid }, spec: { jobTemplate } }) {
  const metadata = {
    generateName: `${name.slice(0, MAX_PREFIX_CHARACTERS).replace(/\.$/, "")}-manual-`,
    labels: jobTemplate.metadata?.labels,
    annotations: { ...jobTemplate.metadata?.annotations, "cronjob.kubernetes.io/instantiate": "manual" },
    ownerReferences: [{ apiVersion, kind, name, uid, controller: true }],
  };
  const body = { apiVersion: "batch/v1", kind: "Job", metadata, spec: jobTemplate.spec };
  return request(pathOf(resource("jobs.batch"), { namespace }), { method: "POST", body });
}
