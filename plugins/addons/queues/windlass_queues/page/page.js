// The Queues, the waiting Jobs and the unrequested capacity, from the route that members may read too.

import { badge, bytes, card, h, heading, objectHref, poll, quantity, table } from "/static/sdk.js";

const PATH = "/scheduling.windlass.dev/queues";
const QUEUES = "queues.scheduling.windlass.dev";
const NODE_LEVELS = { Ready: "ok", Cordoned: "busy" };

const amount = (name, text) => (name === "memory" ? bytes(quantity(text)) : quantity(text).toLocaleString("en"));
const amounts = (quantities) =>
  Object.entries(quantities ?? {}).map(([name, text]) => `${amount(name, text)} ${name}`).join(", ");
const link = (resource, metadata, text) => h("a", { href: objectHref(resource, metadata) }, text);

function jobLink({ job, kind }) {
  const [namespace, name] = job.split("/");
  return link(kind === "Pod" ? "pods" : "jobs.batch", { namespace, name }, job);
}

const queueColumns = (scope) => [
  {
    title: "Queue",
    width: 140,
    value: ({ name }) => name,
    cell: ({ name }) => (scope.can("list", QUEUES) ? link(QUEUES, { name }, name) : name),
  },
  scope.namespace && { title: "Granted", width: 90, value: ({ granted }) => (granted ? "yes" : "no") },
  { title: "Guaranteed", value: ({ guaranteed }) => amounts(guaranteed) },
  { title: "Limit", value: ({ limit }) => amounts(limit) },
  { title: "Used", value: ({ used }) => amounts(used) },
  { title: "Running", width: 90, value: ({ running }) => running ?? 0 },
  { title: "Waiting", width: 90, value: ({ waiting }) => waiting ?? 0 },
];

const JOB_COLUMNS = [
  { title: "Queue", width: 140, value: (entry) => entry.queue },
  {
    title: "Place",
    width: 80,
    value: (entry) => entry.place ?? Infinity,
    cell: (entry) => String(entry.place ?? "none"),
  },
  { title: "Job", width: 240, value: (entry) => entry.job, cell: jobLink },
  { title: "Reason", value: (entry) => entry.message },
];

function nodeColumns(nodes) {
  const resources = nodes.flatMap(({ allocatable }) => Object.keys(allocatable));
  const devices = new Set(resources.filter((name) => name.includes("/")));
  const freeColumn = (name) => ({
    title: name,
    width: 170,
    value: ({ free, allocatable }) =>
      (name in allocatable ? `${amount(name, free[name])} of ${amount(name, allocatable[name])}` : ""),
    order: ({ free }) => quantity(free[name]),
  });
  return [
    { title: "Node", value: ({ name, model }) => (model ? `${name} (${model})` : name) },
    {
      title: "State",
      width: 124,
      value: ({ state }) => state,
      cell: ({ state }) => badge({ level: NODE_LEVELS[state] ?? "bad", label: state }),
    },
    ...[...devices, "cpu", "memory"].map(freeColumn),
  ];
}

export default function queuesPage(scope) {
  const view = poll(scope, PATH, { query: { namespace: scope.namespace }, intervalMilliseconds: 5000 });
  const list = (field, options) => {
    const source = {
      get items() { return view.latest?.[field] ?? []; },
      get isLoaded() { return Boolean(view.latest); },
      get error() { return view.error; },
    };
    return table(scope, { sources: [source], key: ({ name }) => name, ...options });
  };
  return [
    heading("Job queues"),
    card("Queues", list("queues", { columns: queueColumns(scope), wraps: true, empty: "No Queue exists." })),
    card("Waiting Jobs", list("waiting", {
      columns: JOB_COLUMNS,
      sort: "Place",
      wraps: true,
      key: ({ kind, job }) => `${kind}/${job}`,
      empty: "No Job waits.",
    })),
    card("Unrequested capacity", list("nodes", {
      columns: () => nodeColumns(view.latest?.nodes ?? []),
      empty: "No node has joined the cluster.",
    })),
  ];
}
