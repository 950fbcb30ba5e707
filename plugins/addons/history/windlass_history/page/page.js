// The usage and the records of a period, and with the parameter `log` one record's log.

import { age, badge, card, facts, grid, h, heading, poll, request, table, usagePlots } from "/static/sdk.js";

const ROOT = "/history.windlass.dev/v1";
const PERIODS = {
  "Last hour": 3600,
  "Last day": 86400,
  "Last 7 days": 7 * 86400,
  "Last 30 days": 30 * 86400,
  "Last year": 365 * 86400,
};
const GROUPS = { User: "user", Queue: "queue", Namespace: "namespace" };
const LEVELS = { Succeeded: "ok", Failed: "bad", Stopped: "idle" };
const MAX_RECORDS = 1000;
const PLOT_STEPS = 60;
const TAIL_LINES = 5000;
const ESCAPE_SEQUENCE = /\x1b\[[0-?]*[ -/]*[@-~]/g;

const state = (text) => h("div", { class: "state" }, h("p", text));
const note = (text) => h("p", { class: "note" }, text);
const pending = ({ latest, error }) => !latest && state(error?.message ?? "Loading…");
const hrefWith = (scope, changes) =>
  `${location.hash.split("?")[0]}?${new URLSearchParams({ ...scope.query, ...changes })}`;
const memory = (bytes) =>
  bytes == null ? "" : `${(bytes / 2 ** 20).toLocaleString("en", { maximumFractionDigits: 1 })} MiB`;
const devices = (seconds) =>
  Object.entries(seconds)
    .map(([name, value]) => `${time(value)} ${name}`)
    .join(", ");

/** Return seconds as H:MM:SS. */
function time(seconds) {
  if (seconds == null) return "";
  const rounded = Math.round(seconds);
  const hours = Math.floor(rounded / 3600);
  const minutes = Math.floor(rounded / 60) % 60;
  const twoDigits = (number) => String(number).padStart(2, "0");
  return `${hours}:${twoDigits(minutes)}:${twoDigits(rounded % 60)}`;
}

/** Return a field that keeps its choice in the URL. `options` maps labels to values. */
function choice(scope, label, parameter, options, chosen) {
  const onchange = ({ target }) => (location.hash = hrefWith(scope, { [parameter]: target.value }));
  return h(
    "select",
    { "aria-label": label, onchange },
    Object.entries(options).map(([text, value]) =>
      h("option", { value, selected: String(value) === String(chosen) }, text),
    ),
  );
}

const outcome = ({ state: label, reason, exitCode }) =>
  [label, reason, exitCode && `code ${exitCode}`].filter(Boolean).join(", ");

export default function historyPage(scope) {
  if (scope.query.log) return logPage(scope, ...scope.query.log.split("/"));
  const { period = PERIODS["Last day"], by = "user" } = scope.query;
  const query = { namespace: scope.namespace, sinceSeconds: period };
  const usage = poll(scope, `${ROOT}/usage`, {
    query: { steps: PLOT_STEPS, ...query, by },
    intervalMilliseconds: 60_000,
  });
  const records = poll(scope, `${ROOT}/pods`, {
    query: { ...query, limit: MAX_RECORDS },
    intervalMilliseconds: 15_000,
  });
  const source = {
    get items() {
      return records.latest?.items ?? [];
    },
    get isLoaded() {
      return Boolean(records.latest);
    },
    get error() {
      return records.error;
    },
  };
  const group = Object.keys(GROUPS).find((title) => GROUPS[title] === by);
  return [
    heading("History", choice(scope, "Period", "period", PERIODS, period), choice(scope, "Group by", "by", GROUPS, by)),
    scope.live(() =>
      card(
        "Usage",
        pending(usage) || [usage.latest.items.length > 0 && usagePlots(usage.latest), usageGrid(group, usage.latest)],
      ),
    ),
    h("h2", "Pods"),
    table(scope, {
      isPage: true,
      sources: [source],
      columns: columns(scope),
      sort: "Age",
      key: ({ uid }) => uid,
      empty: "No pod ran in this period.",
    }),
    scope.live(
      () =>
        records.latest?.more && note(`Only the newest ${MAX_RECORDS} pods are listed. “windlass history” lists more.`),
    ),
  ];
}

function usageGrid(group, { items, incompleteBefore }) {
  const row = (usage) => [
    usage.name || "none",
    String(usage.pods),
    time(usage.seconds),
    time(usage.cpuSeconds),
    memory(usage.peakMemoryBytes),
    devices(usage.deviceSeconds),
  ];
  return [
    items.length > 0
      ? grid([group, "Pods", "Run time", "CPU time", "Peak memory", "Device time"], items.map(row))
      : state("No usage in this period."),
    incompleteBefore &&
      note(
        `Records before ${new Date(incompleteBefore).toLocaleString()} were removed for space, and are not counted.`,
      ),
  ];
}

function columns(scope) {
  const logLink = ({ namespace, name, uid }) =>
    h("a", { href: hrefWith(scope, { log: `${namespace}/${name}/${uid}` }) }, name);
  const measured = (title, key, format) => ({
    title,
    width: 90,
    value: (record) => format(record[key]),
    order: (record) => record[key] ?? -1,
  });
  return [
    { title: "Pod", value: ({ name }) => name, cell: logLink },
    !scope.namespace && { title: "Namespace", width: 110, value: ({ namespace }) => namespace },
    ...["User", "Queue", "Node"].map((title) => ({
      title,
      width: 80,
      isMinor: true,
      value: (record) => record[title.toLowerCase()],
    })),
    {
      title: "State",
      width: 120,
      value: outcome,
      cell: (record) => badge({ level: LEVELS[record.state] ?? "busy", label: record.reason || record.state }),
    },
    {
      title: "Age",
      width: 70,
      value: () => "",
      order: ({ created }) => -Date.parse(created),
      cell: ({ created }) => age(created),
    },
    measured("Run time", "seconds", time),
    measured("CPU time", "cpuSeconds", time),
    measured("Memory", "peakMemoryBytes", memory),
  ];
}

function logPage(scope, namespace, name, uid) {
  const path = `${ROOT}/pods/${encodeURIComponent(uid)}`;
  const shown = {};
  const load = async () => {
    const options = { signal: scope.signal, query: { namespace, name } };
    const record = await request(path, options);
    shown.record = record;
    shown.container = scope.query.container || record.containers[0];
    const query = { ...options.query, container: shown.container, tailLines: TAIL_LINES, timestamps: true };
    const onHeaders = (headers) => (shown.missing = JSON.parse(headers.get("Windlass-Missing") ?? "[]"));
    shown.log = record.started ? await request(`${path}/log`, { ...options, query, accept: "*/*", onHeaders }) : "";
  };
  load()
    .catch((error) => (shown.error = error))
    .then(scope.refresh);
  const details = ({ record, container }) => [
    facts([
      ["State", outcome(record)],
      ["User", record.user],
      ["Queue", record.queue],
      ["Node", record.node],
      ["Started", record.started],
      ["Finished", record.finished],
      ["Device time", devices(record.deviceSeconds)],
    ]),
    h(
      "div",
      { class: "toolbar" },
      choice(scope, "Container", "container", containerOptions(record), container),
      h(
        "span",
        { class: "muted" },
        `At most ${TAIL_LINES} lines. “windlass logs ${name} -n ${namespace} --history” prints all.`,
      ),
    ),
  ];
  const lines = ({ log, error }) => {
    if (log) return h("pre", { class: "code", tabindex: 0 }, log.replace(ESCAPE_SEQUENCE, ""));
    return state(error?.message ?? (log === "" ? "The log is empty." : "Loading…"));
  };
  return [
    heading(`Log of ${name}`),
    scope.live(() => [
      shown.record && details(shown),
      shown.missing?.map((text) => note(`Missing: ${text}`)),
      lines(shown),
    ]),
  ];
}

function containerOptions({ initContainers, containers }) {
  return Object.fromEntries([...initContainers, ...containers].map((name) => [name, name]));
}
