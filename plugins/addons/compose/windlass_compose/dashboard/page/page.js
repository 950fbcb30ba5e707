// Compose projects, and with the parameter `logs` the merged logs of one project or service.

import {
  badge, card, confirmAction, grid, h, heading, logsPanel, objectHref, poll, request, webUrl,
} from "/static/sdk.js";

const PATH = "/compose.windlass.dev/projects";
const PROJECT_LABEL = "compose.windlass.dev/project";
const COLUMNS = ["Service", "State", "URLs", "Ports", "Volumes", ""];
const VERBS = ["Start", "Restart", "Stop"];
const EFFECTS = {
  Start: "Its containers start again.",
  Restart: "Its containers stop and start again. Changes of the Compose file are not read.",
  Stop: "Its containers stay stopped, also after a reboot.",
};

export default function composePage(scope) {
  if (scope.query.logs) return logsPage(scope, ...scope.query.logs.split("/"));
  const projects = poll(scope, PATH, { query: { namespace: scope.namespace }, intervalMilliseconds: 2000 });
  const state = (text) => h("div", { class: "state" }, h("p", text));
  return [heading("Compose projects"), scope.live(() => {
    if (!projects.latest) return state(projects.error?.message ?? "Loading…");
    if (projects.latest.length === 0) {
      return state("No project is deployed. Run “windlass compose up -d” in the directory of one.");
    }
    return projects.latest.map((project) => projectCard(scope, project));
  })];
}

function projectCard(scope, project) {
  const { name, namespace, services } = project;
  const volume = ({ source, target }) => {
    const href = objectHref("persistentvolumeclaims", { namespace, name: source.split("/")[0] });
    return h("div", [source.startsWith("/") ? source : h("a", { href }, source)], ` → ${target}`);
  };
  const row = (service) => [
    h("a", { href: objectHref(service.resource, { namespace, name: service.workload }) }, service.name),
    badge(statusOf(service)),
    service.urls.map((url) => address(url, URL.canParse(url) && !url.includes("*") && url)),
    service.ports.map(({ text, host, published, target, protocol }) =>
      address(text, protocol === "tcp" && webUrl({ host, port: published, isSecure: [443, 8443].includes(target) }))),
    service.volumes.map(volume),
    buttons(scope, project, service),
  ];
  const caption = h("span", { class: "muted" }, `Namespace ${namespace}`);
  const summary = h("div", { class: "toolbar" }, caption, buttons(scope, project));
  return card(name, summary, grid(COLUMNS, services.map(row)));
}

const address = (text, url) =>
  h("div", [url ? h("a", { href: url, target: "_blank", rel: "noopener noreferrer" }, text) : text]);

function statusOf({ state, health, exitCode, running, replicas }) {
  if (state === "exited") return { level: exitCode ? "bad" : "idle", label: `exited (${exitCode})` };
  if (state !== "running") return { level: { stopped: "idle", restarting: "bad" }[state] ?? "busy", label: state };
  let level = "ok";
  if (health === "unhealthy") level = "bad";
  else if (health === "starting" || running < replicas) level = "busy";
  const words = [state];
  if (replicas > 1) words.push(`${running}/${replicas}`);
  if (health) words.push(`(${health})`);
  return { level, label: words.join(" ") };
}

/** Return the buttons of a service, or without one those of the project. */
function buttons(scope, project, service) {
  const { namespace, key } = project;
  const logs = new URLSearchParams({ ...scope.query, logs: [namespace, key, service?.key].filter(Boolean).join("/") });
  const disabled = !scope.can("patch", service?.resource ?? "deployments.apps", { namespace });
  const button = (verb) => h("button", { key: verb, disabled, onclick: () => confirm(verb, project, service) }, verb);
  return h("div", { class: "actions", style: "justify-content: end" },
    VERBS.filter((verb) => (service ?? project).actions[verb]).map(button),
    h("a", { href: `${location.hash.split("?")[0]}?${logs}` }, "Logs"));
}

/** Name the services that a project's restart leaves out: stopped ones, Jobs, and blocked or paused ones. */
function notRestarted(services) {
  const names = services.filter(({ actions }) => !actions.Restart).map(({ name }) => name);
  return names.length > 0 && h("p", `Not restarted: ${names.join(", ")}. “windlass compose restart” includes them.`);
}

function confirm(verb, { name, namespace, key, services }, service) {
  const run = async () => {
    // The patches depend on the workloads, which may have changed while the dialog was open.
    const projects = await request(PATH, { query: { namespace } });
    const project = projects.find((candidate) => candidate.key === key);
    const subject = service ? project?.services.find((candidate) => candidate.key === service.key) : project;
    const patches = subject?.actions[verb];
    if (!patches) throw new Error(`Its state has changed, so there is nothing to ${verb.toLowerCase()}.`);
    for (const { path, query, body } of patches) {
      await request(path, { method: "PATCH", type: "application/merge-patch+json", query, body });
    }
  };
  const title = service ? `${verb} service ${service.name}?` : `${verb} project ${name}?`;
  const body = [h("p", EFFECTS[verb]), verb === "Restart" && !service && notRestarted(services)];
  confirmAction({ title, body, verb, run });
}

function logsPage(scope, namespace, project, service) {
  const pods = scope.watch("pods", { namespace, labelSelector: `${PROJECT_LABEL}=${project}` });
  const sources = () => pods.items.flatMap((pod) => pod.spec.containers
    .filter(({ name }) => !service || name === service)
    .map(({ name }) => ({ pod, container: name, prefix: `${name} ${pod.metadata.name.slice(-5)}` })));
  const placeholder = () => (pods.error || (pods.isLoaded && sources().length === 0)
    ? h("div", { class: "state" }, pods.error?.message ?? "There are no containers.")
    : null);
  const name = [project, service].filter(Boolean).join("-");
  return [heading(`Logs of ${name}`), logsPanel(scope, { sources, name, placeholder })];
}
