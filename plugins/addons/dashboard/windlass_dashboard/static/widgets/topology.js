// A picture of how traffic reaches some pods, and where they run: Ingresses, Services, pods, nodes and volumes.

import { objectHref } from "../app/router.js";
import { LEVELS, nodeStatus, phaseStatus, podStatus } from "../cluster/status.js";
import { claimsOf, groupServices, selects, servicesOf } from "../cluster/relations.js";
import { h, svg } from "../lib/dom.js";
import { count } from "../lib/units.js";
import { note } from "./parts.js";
import { gapsNote } from "./states.js";

const INGRESSES = "ingresses.networking.k8s.io";
const CLAIMS = "persistentvolumeclaims";
const MAX_PODS = 8;
const BOX = { width: 226, height: 46, gapX: 52, gapY: 10, characters: 27 };

/** Call it in a live region. `service` limits the picture to that Service. */
export function topology(scope, namespace, pods, service) {
  const sources = [INGRESSES, "services", CLAIMS].map((id) => scope.watch(id, { namespace }));
  const [ingresses, services, claims] = sources.map(({ items }) => items);
  const nodes = scope.watch("nodes").items;
  const urgency = (pod) => LEVELS.indexOf(podStatus(pod).level);
  const byNode = (a, b) => (a.spec.nodeName ?? "").localeCompare(b.spec.nodeName ?? ""); // so that edges do not cross
  const shown = pods
    .toSorted((a, b) => urgency(a) - urgency(b))
    .slice(0, MAX_PODS)
    .sort(byNode);
  const named = (objects, name) => objects.find(({ metadata }) => metadata.name === name);
  const box = (id, name, detail, level, targets = []) => ({
    key: `${id}/${name}`,
    href: objectHref(id, { namespace, name }),
    name,
    detail,
    level,
    targets,
  });

  const podBoxes = shown.map((pod) => {
    const { label, level } = podStatus(pod);
    const targets = [`nodes/${pod.spec.nodeName}`, ...claimsOf(pod).map((name) => `${CLAIMS}/${name}`)];
    return box("pods", pod.metadata.name, `Pod · ${label}`, level, targets);
  });
  const serving = service
    ? [service]
    : groupServices(services).filter((candidate) => pods.some((pod) => selects(candidate, pod)));
  const shownAs = (name) =>
    serving.find((candidate) => named([candidate, ...(candidate.parts ?? [])], name))?.metadata.name;
  const serviceBoxes = serving.map((shownService) => {
    const targets = shown.filter((pod) => selects(shownService, pod)).map(({ metadata }) => `pods/${metadata.name}`);
    return box("services", shownService.metadata.name, `Service · ${addressOf(shownService)}`, "idle", targets);
  });
  const ingressBoxes = ingresses
    .filter((ingress) => servicesOf(ingress).some(shownAs))
    .map((ingress) =>
      box(
        INGRESSES,
        ingress.metadata.name,
        `Ingress · ${ingress.spec.rules?.[0]?.host ?? "any host"}`,
        "idle",
        servicesOf(ingress).map((name) => `services/${shownAs(name)}`),
      ),
    );
  const place = (id, kind, objects, statusOf) => (name) => {
    const status = named(objects, name) && statusOf(named(objects, name));
    return box(id, name, status ? `${kind} · ${status.label}` : kind, status?.level ?? "idle");
  };
  const placeBoxes = [
    ...distinct(shown.map(({ spec }) => spec.nodeName)).map(place("nodes", "Node", nodes, nodeStatus)),
    ...distinct(shown.flatMap(claimsOf)).map(
      place(CLAIMS, "Volume", claims, ({ status }) => phaseStatus(status?.phase)),
    ),
  ];
  return [
    draw([ingressBoxes, serviceBoxes, podBoxes, placeBoxes].filter((column) => column.length > 0)),
    pods.length > MAX_PODS && note(`${MAX_PODS} of ${count(pods.length, "pod")} are shown, unhealthy ones first.`),
    gapsNote(sources),
  ];
}

const addressOf = (service) =>
  [service, ...(service.parts ?? [])].map(({ spec }) => spec.clusterIP).find((ip) => ip && ip !== "None") ??
  service.spec.clusterIP ??
  service.spec.type;

const distinct = (names) => [...new Set(names.filter(Boolean))];

function draw(columns) {
  if (columns.length === 0) return note("There are no pods.");
  const rows = Math.max(...columns.map(({ length }) => length));
  const boxes = new Map();
  for (const [index, column] of columns.entries()) {
    const x = 1 + index * (BOX.width + BOX.gapX);
    const firstRow = (rows - column.length) / 2; // centers a short column
    for (const [row, box] of column.entries()) {
      const y = 1 + (firstRow + row) * (BOX.height + BOX.gapY);
      boxes.set(box.key, { ...box, x, y });
    }
  }
  const width = 2 + columns.length * (BOX.width + BOX.gapX) - BOX.gapX;
  const height = 2 + rows * (BOX.height + BOX.gapY) - BOX.gapY;
  const edges = [...boxes.values()].flatMap((from) =>
    distinct(from.targets)
      .filter((key) => boxes.has(key))
      .map((key) => drawEdge(from, boxes.get(key))),
  );
  return h(
    "div",
    { class: "scroll-x" },
    svg(
      "svg",
      {
        class: "topology",
        viewBox: `0 0 ${width} ${height}`,
        style: `max-width: ${width}px; min-width: ${0.8 * width}px`,
      },
      svg("g", edges),
      [...boxes.values()].map(drawBox),
    ),
  );
}

function drawEdge(from, to) {
  const startX = from.x + BOX.width;
  const startY = from.y + BOX.height / 2;
  const endY = to.y + BOX.height / 2;
  const middle = (startX + to.x) / 2;
  return svg("path", { d: `M${startX},${startY} C${middle},${startY} ${middle},${endY} ${to.x},${endY}` });
}

function drawBox({ key, href, name, detail, level, x, y }) {
  const half = (BOX.characters - 1) / 2;
  const short = (text) => (text.length > BOX.characters ? `${text.slice(0, half)}…${text.slice(-half)}` : text);
  return svg(
    "a",
    { key, href, class: level },
    svg("title", `${name}\n${detail}`),
    svg("rect", { x, y, width: BOX.width, height: BOX.height, rx: 7 }),
    svg("circle", { cx: x + 14, cy: y + 15, r: 3.5 }),
    svg("text", { x: x + 25, y: y + 19 }, short(name)),
    svg("text", { x: x + 25, y: y + 36, class: "detail" }, short(detail)),
  );
}
