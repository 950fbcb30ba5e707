// An Ingress: its addresses, and the Services behind them.

import { objectHref } from "../../app/router.js";
import { ingressAddresses } from "../../cluster/addresses.js";
import { servicesOf } from "../../cluster/relations.js";
import { h } from "../../lib/dom.js";
import { addressesCard } from "../../widgets/addresses.js";
import { link } from "../../widgets/parts.js";
import { detailsCard, historyCards } from "./generic.js";

export const INGRESS_VIEW = {
  overview: (scope, current) =>
    scope.live(() => [
      addressesCard(ingressAddresses(current()), "No ingress controller has published an address."),
      detailsCard(current(), ingressFacts(current())),
      historyCards(scope, current()),
    ]),
};

function ingressFacts(ingress) {
  const {
    metadata: { namespace },
    spec = {},
    status,
  } = ingress;
  const linkTo = (id, name) => h("div", link(objectHref(id, { namespace, name }), name));
  const links = (id, names) => [...new Set(names.filter(Boolean))].map((name) => linkTo(id, name));
  return [
    ["Class", links("ingressclasses.networking.k8s.io", [spec.ingressClassName])],
    ["Served at", status?.loadBalancer?.ingress?.map(({ ip, hostname }) => ip ?? hostname).join(", ")],
    ["Services", links("services", servicesOf(ingress))],
    [
      "Certificates",
      links(
        "secrets",
        (spec.tls ?? []).map(({ secretName }) => secretName),
      ),
    ],
  ];
}
