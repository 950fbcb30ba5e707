// A Service: its addresses and ports, and the pods behind it.

import { serviceAddresses } from "../../cluster/addresses.js";
import { selectorText } from "../../cluster/relations.js";
import { h } from "../../lib/dom.js";
import { addressesCard } from "../../widgets/addresses.js";
import { card, chips, pairs } from "../../widgets/parts.js";
import { pendingState } from "../../widgets/states.js";
import { topology } from "../../widgets/topology.js";
import { detailsCard, historyCards } from "./generic.js";

export const SERVICE_VIEW = {
  overview: (scope, current) => scope.live(() => {
    const service = current();
    const pods = podsOf(scope, service);
    return [
      addressesCard(serviceAddresses(service, scope.watch("nodes").items), "This Service has no address of its own."),
      card("Topology", (pods && pendingState(pods)) ?? topology(scope, service.metadata.namespace, pods?.items ?? [], service)),
      detailsCard(service, serviceFacts(service)),
      historyCards(scope, service),
    ];
  }),
};

function podsOf(scope, { metadata: { namespace }, spec }) {
  const labelSelector = selectorText({ matchLabels: spec.selector });
  return labelSelector ? scope.watch("pods", { namespace, labelSelector }) : null;
}

function serviceFacts({ spec }) {
  const port = ({ name, port: number, protocol, targetPort, nodePort }) =>
    h("div", name && `${name}: `, `${number}/${protocol} → ${targetPort}`, nodePort && `, node port ${nodePort}`);
  return [
    ["Type", spec.type],
    ["Cluster IP", spec.clusterIPs?.join(", ")],
    ["Ports", spec.ports?.map(port)],
    ["Selector", chips(pairs(spec.selector))],
  ];
}
