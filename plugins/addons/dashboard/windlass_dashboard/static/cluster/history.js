// The history add-on, which a cluster may lack.

import { session } from "./gateway.js";

export const HISTORY = "/history.windlass.dev/v1";

export const hasHistory = () => session.pages.some(({ name }) => name === "history");
