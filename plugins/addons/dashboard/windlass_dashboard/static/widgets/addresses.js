// Links to the addresses of Services and Ingresses.

import { hasAllPorts, ingressAddresses, serviceAddresses } from "../cluster/addresses.js";
import { h } from "../lib/dom.js";
import { AGE, NAMESPACE, nameColumn } from "./columns.js";
import { card, muted } from "./parts.js";

const addressLink = ({ text, url }) =>
  url ? h("a", { href: url, target: "_blank", rel: "noopener noreferrer" }, text) : text;

export function addressesCard(addresses, empty) {
  const item = (address) =>
    h("p", { class: "address" }, addressLink(address), address.note && muted(` · ${address.note}`));
  return card("Addresses", addresses.length > 0 ? addresses.map(item) : muted(empty));
}

/** The column shows the first address, and a search finds all. */
function addressColumn(addressesOf) {
  return {
    title: "Address",
    value: (row) =>
      addressesOf(row)
        .map(({ text }) => text)
        .join(" "),
    cell(row) {
      const [first, ...others] = addressesOf(row);
      return first && [addressLink(first), others.length > 0 && muted(` +${others.length}`)];
    },
  };
}

export function serviceColumns(scope, { hasNamespace }) {
  const nodes = scope.watch("nodes");
  const port = ({ port: number, nodePort, protocol }) => `${number}${nodePort ? `:${nodePort}` : ""}/${protocol}`;
  const withParts = (service) => [service, ...(service.parts ?? [])];
  const ports = (service) =>
    withParts(service).flatMap((part) => (hasAllPorts(part) ? [] : (part.spec.ports ?? [])).map(port));
  return [
    {
      ...nameColumn(() => "services"),
      value: (service) =>
        withParts(service)
          .map(({ metadata }) => metadata.name)
          .join(" "),
    },
    hasNamespace && NAMESPACE,
    { title: "Type", width: 130, isMinor: true, value: ({ spec }) => spec.type },
    addressColumn((service) => serviceAddresses(service, nodes.items)),
    { title: "Ports", width: 170, isMinor: true, value: (service) => [...new Set(ports(service))].join(", ") },
    AGE,
  ];
}

export function ingressColumns({ hasNamespace }) {
  return [
    nameColumn(() => "ingresses.networking.k8s.io"),
    hasNamespace && NAMESPACE,
    { title: "Class", width: 130, isMinor: true, value: ({ spec }) => spec?.ingressClassName },
    addressColumn(ingressAddresses),
    AGE,
  ];
}
