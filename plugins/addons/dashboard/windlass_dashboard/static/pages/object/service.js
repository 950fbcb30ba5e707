// A Service: its addresses and ports, and the pods behind it.

import { objectHref } from "../../app/router.js";
import { hasAllPorts, serviceAddresses } from "../../cluster/addresses.js";
import { groupServices, selectorText } from "../../cluster/relations.js";
import { h } from "../../lib/dom.js";
import { addressesCard } from "../../widgets/addresses.js";
import { card, chips, link, pairs } from "../../widgets/parts.js";
import { pendingState } from "../../widgets/states.js";
import { topology } from "../../widgets/topology.js";
import { detailsCard, historyCards } from "./generic.js";

export const SERVICE_VIEW = {
  overview: (scope, current) =>
    scope.live(() => {
      const siblings = scope.watch("services", { namespace: current().metadata.namespace }).items;
      const service = {
        ...current(),
        parts: groupServices(siblings).find(({ metadata }) => metadata.uid === current().metadata.uid)?.parts,
      };
      const pods = podsOf(scope, service);
      return [
        addressesCard(serviceAddresses(service, scope.watch("nodes").items), "This Service has no address of its own."),
        card(
          "Topology",
          (pods && pendingState(pods)) ?? topology(scope, service.metadata.namespace, pods?.items ?? [], service),
        ),
        detailsCard(service, serviceFacts(service)),
        historyCards(scope, service),
      ];
    }),
};

function podsOf(scope, { metadata: { namespace }, spec }) {
  const labelSelector = selectorText({ matchLabels: spec.selector });
  return labelSelector ? scope.watch("pods", { namespace, labelSelector }) : null;
}

function serviceFacts({ metadata, spec, parts }) {
  const port = ({ name, port: number, protocol, targetPort, nodePort }) =>
    h("div", name && `${name}: `, `${number}/${protocol} → ${targetPort}`, nodePort && `, node port ${nodePort}`);
  return [
    ["Type", spec.type],
    ["Cluster IP", spec.clusterIPs?.join(", ")],
    ["Ports", hasAllPorts({ metadata }) ? "all" : spec.ports?.map(port)],
    ["Parts", parts?.map((part) => h("div", [link(objectHref("services", part.metadata), part.metadata.name)]))],
    ["Selector", chips(pairs(spec.selector))],
  ];
}
