// The frame around every page: navigation, the namespace filter, the user, and the connection's state.

import { isAllowed } from "../cluster/api.js";
import { outage, outages } from "../cluster/collection.js";
import { session } from "../cluster/gateway.js";
import { checkLiveness } from "../cluster/liveness.js";
import { h } from "../lib/dom.js";
import { errorState, loadingState } from "../widgets/states.js";
import { listenForShortcuts, showShortcuts } from "./keyboard.js";
import { navigation } from "./navigation.js";
import { currentRoute, href, hrefWith, remember } from "./router.js";
import { pageOf, sectionOf } from "./routes.js";
import { Scope } from "./scope.js";
import { THEMES, applyTheme, currentTheme } from "./theme.js";
import { select } from "../widgets/parts.js";

/** Show the current page, and follow the URL. Returns a function that stops all of it. */
export async function startShell() {
  await chooseFirstNamespace();
  const shell = new Scope();
  const main = h("main", { tabindex: -1 });
  const liveness = checkLiveness(shell);
  let page = null;
  const navigate = () => {
    page?.close();
    page = showPage(main);
    shell.redraw(); // at once, because its links depend on the URL
  };
  document.body.replaceChildren(
    h(
      "div",
      { class: "shell" },
      shell.live(brand),
      h(
        "header",
        shell.live(() => namespaceFilter(shell)),
        userMenu(shell),
      ),
      h(
        "nav",
        { "aria-label": "Sections" },
        shell.live(() => navigation(shell)),
      ),
      h(
        "div",
        { class: "outage", role: "status" },
        shell.live(() => outageNotice(liveness.error ?? outage())),
      ),
      main,
    ),
  );
  let marked;
  shell.onChange(() => {
    const current = document.querySelector(".shell > nav [aria-current]");
    if (current !== marked) current?.scrollIntoView({ block: "nearest", inline: "center" }); // on a phone, it scrolls
    marked = current;
  });
  addEventListener("hashchange", navigate, { signal: shell.signal });
  outages.addEventListener("change", shell.refresh, { signal: shell.signal });
  listenForShortcuts(shell);
  navigate();
  return () => {
    page.close();
    shell.close();
  };
}

/** Start in the kubeconfig's namespace if the user cannot see all of them. */
async function chooseFirstNamespace() {
  if (currentRoute().query.namespace || (await isAllowed("list", "pods").catch(() => true))) return;
  remember({ namespace: session.namespace || "default" });
}

function showPage(main) {
  const { segments, query } = currentRoute();
  const scope = new Scope(query);
  const hadFocus = !document.activeElement.closest("header");
  main.replaceChildren(loadingState());
  const title = segments.length > 2 ? segments.at(-1) : sectionOf(segments)?.title;
  document.title = `${title ?? "Not found"} · Windlass`;
  pageOf(segments)
    .then((build) => (scope.signal.aborted ? null : build(scope)))
    .catch((error) => errorState(error))
    .then((content) => {
      if (scope.signal.aborted) return;
      main.replaceChildren(h("div", { class: "page" }, content));
      main.scrollTop = 0;
      if (hadFocus) main.focus();
    });
  return scope;
}

function brand() {
  return h(
    "a",
    { class: "brand", href: href([]), "aria-label": "Windlass" },
    h("img", { src: "/static/icon.svg", alt: "" }),
    h("span", "Windlass"),
  );
}

function namespaceFilter(shell) {
  const namespaces = shell.watch("namespaces");
  const {
    segments,
    query: { namespace = "" },
  } = currentRoute();
  const onchange = ({ target }) => {
    const changes = { namespace: target.value.trim() };
    const isObject = (segments[0] === "r" && segments.length > 3) || (segments[0] === "runs" && segments.length > 2);
    location.hash = isObject ? href(segments.slice(0, -2), changes) : hrefWith(changes);
  };
  const attributes = { id: "namespace", "aria-label": "Namespace", onchange };
  if (namespaces.error && !namespaces.isLoaded) {
    return h("input", { ...attributes, key: namespace, value: namespace, placeholder: "All namespaces" });
  }
  const names = new Set(["", namespace, ...namespaces.items.map(({ metadata }) => metadata.name)].sort());
  const option = (name) => h("option", { value: name, selected: name === namespace }, name || "All namespaces");
  return h("select", attributes, [...names].map(option));
}

function userMenu(shell) {
  return h(
    "div",
    { class: "user" },
    h("span", { title: `Every request is sent as ${session.user}` }, session.user),
    select("Theme", THEMES, currentTheme(), applyTheme, (theme) => theme[0].toUpperCase() + theme.slice(1)),
    h("button", { class: "wide-only", onclick: () => showShortcuts(shell), "aria-label": "Keyboard shortcuts" }, "?"),
  );
}

function outageNotice(error) {
  return error && h("p", h("strong", "Disconnected. "), `The page may be out of date. Retrying: ${error.message}`);
}
