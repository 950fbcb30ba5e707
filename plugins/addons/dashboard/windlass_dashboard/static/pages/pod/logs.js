// The tab with the log of one of a pod's containers.

import { logsPanel } from "../../widgets/logs.js";
import { chosenContainer } from "./containers.js";

export function logsTab(scope, current) {
  const { name: container, field } = chosenContainer(scope, current);
  const sources = () => [{ pod: current(), container }];
  return logsPanel(scope, { sources, field, name: `${current().metadata.name}-${container}` });
}
