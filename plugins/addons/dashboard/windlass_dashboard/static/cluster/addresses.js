// The addresses of Services and Ingresses, each as {text, url, note}.
//
// Whoever may write an object chooses its hosts and paths. So a URL is built from parts that were checked here, and its
// scheme is always http or https. An address that a browser cannot open has no `url`.

const HOST_NAME = /^[a-z0-9]([a-z0-9-]*[a-z0-9])?(\.[a-z0-9]([a-z0-9-]*[a-z0-9])?)*\.?$/i;
const IPV6 = /^[0-9a-f]*:[0-9a-f:.]+$/i;
/** Anything else may be a regular expression, which names no page. */
const LITERAL_PATH = /^\/[\w.~%/-]*$/;
const HTTPS_PORTS = [443, 8443];
const WEB_PROTOCOLS = ["http", "https", "http2", "kubernetes.io/h2c", "kubernetes.io/ws", "kubernetes.io/wss"];
const MAX_NODES = 3;
const INTERNAL = "only from the cluster's machines";

/** Return an http or https URL, or undefined if a part is invalid. */
export function webUrl({ isSecure, host, port, path = "/" }) {
  if (!HOST_NAME.test(host) && !IPV6.test(host)) return undefined;
  if (port !== undefined && !Number.isInteger(port)) return undefined;
  if (!LITERAL_PATH.test(path)) return undefined;
  const url = `${isSecure ? "https" : "http"}://${authority(host, port)}${path}`;
  return URL.canParse(url) ? new URL(url).href : undefined;
}

function authority(host, port) {
  const bracketed = host.includes(":") ? `[${host}]` : host;
  return port === undefined ? bracketed : `${bracketed}:${port}`;
}

const balancersOf = ({ status }) => (status?.loadBalancer?.ingress ?? []).filter(({ ip, hostname }) => ip || hostname);
const hostOf = ({ ip, hostname }) => ip || hostname;

/** Return a Service's addresses, those that reach farthest first. Node ports are listed for a few of the `nodes`. */
export function serviceAddresses(service, nodes) {
  const all = [service, ...(service.parts ?? [])].flatMap((part) => ownAddresses(part, nodes));
  const distinct = [...Map.groupBy(all, ({ text }) => text).values()].map(([first]) => first);
  const rank = ({ note }) => (note.startsWith(INTERNAL) ? 1 : 0);
  return distinct.toSorted((a, b) => rank(a) - rank(b));
}

/** Such a Service forwards every port, so the one that it lists is only a placeholder. */
export const hasAllPorts = ({ metadata }) => metadata?.annotations?.["windlass.dev/all-ports"] === "true";

function ownAddresses(service, nodes) {
  const { ports = [], clusterIPs = [], externalIPs = [], externalName } = service.spec;
  const internal = clusterIPs.filter((ip) => ip !== "None");
  if (hasAllPorts(service)) return internal.map((text) => ({ text, note: `${INTERNAL}, on every port` }));
  const hostAddress = service.metadata?.annotations?.["windlass.dev/host-address"];
  const on = (hosts, note, field) =>
    hosts.flatMap((host) =>
      ports.filter((port) => port[field]).map((port) => portAddress(host, port[field], port, note)),
    );
  if (externalName && ports.length === 0) {
    return [{ text: externalName, url: webUrl({ host: externalName }), note: "external name" }];
  }
  return [
    ...on(balancersOf(service).map(hostOf), "load balancer", "port"),
    ...on(externalIPs, "external IP", "port"),
    ...on(externalName ? [externalName] : [], "external name", "port"),
    ...on(nodeHosts(nodes), "node port", "nodePort"),
    ...on(hostAddress === "0.0.0.0" ? nodeHosts(nodes) : [hostAddress].filter(Boolean), "host port", "port"),
    ...on(internal, INTERNAL, "port"),
  ];
}

function portAddress(host, number, { name = "", port, protocol = "TCP", appProtocol }, note) {
  const isWeb = protocol === "TCP" && (!appProtocol || WEB_PROTOCOLS.includes(appProtocol));
  const isSecure = appProtocol
    ? /^https$|wss$/.test(appProtocol)
    : name.startsWith("https") || HTTPS_PORTS.includes(port);
  const url = isWeb ? webUrl({ isSecure, host, port: number }) : undefined;
  return { text: url ?? `${authority(host, number)}/${protocol}`, url, note };
}

function nodeHosts(nodes) {
  const ofType = (node, wanted) => node.status?.addresses?.find(({ type }) => type === wanted)?.address;
  const hosts = nodes.map((node) => ofType(node, "ExternalIP") ?? ofType(node, "InternalIP"));
  return [...new Set(hosts.filter(Boolean))].slice(0, MAX_NODES);
}

/** Return the address of each path of an Ingress. A rule without a host is served at the controller's addresses. */
export function ingressAddresses(ingress) {
  const { rules = [], defaultBackend } = ingress.spec ?? {};
  const pathsOf = (rule) => rule.http?.paths ?? [{ backend: defaultBackend }];
  const routes = rules.flatMap((rule) => pathsOf(rule).map((path) => ({ host: rule.host, ...path })));
  if (defaultBackend) routes.push({ backend: defaultBackend });
  return routes.flatMap((route) => {
    const hosts = route.host ? [route.host] : balancersOf(ingress).map(hostOf);
    return hosts.map((host) => routeAddress(ingress, host, route));
  });
}

function routeAddress(ingress, host, { path, backend }) {
  const isCovered = (name) => name === host || name === host.replace(/^[^.]+/, "*");
  const isSecure = (ingress.spec.tls ?? []).some(({ hosts }) => !hosts?.length || hosts.some(isCovered));
  const url = webUrl({ isSecure, host, port: controllerPort(ingress, isSecure), path: path || "/" });
  return { text: url ?? `${host}${path ?? ""}`, url, note: backend?.service && `to Service ${backend.service.name}` };
}

/** A controller that does not listen on 80 and 443 reports its two ports, HTTP first. */
function controllerPort(ingress, isSecure) {
  const ports = balancersOf(ingress)[0]?.ports ?? [];
  return ports.length === 2 ? ports[isSecure ? 1 : 0].port : undefined;
}
