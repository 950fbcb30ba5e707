// Starts the dashboard: logs in, discovers the API, and shows the page that the URL names.
//
//   lib/      pure functions and DOM building      cluster/  the API: requests, watches, diagnosis
//   widgets/  tables, dialogs, plots               pages/    one module per page
//   app/      routing and the frame around pages   sdk.js    what other plugins' pages may import

import { startShell } from "./app/shell.js";
import { applyTheme } from "./app/theme.js";
import { logIn, loadSession, whenLoggedOut } from "./cluster/gateway.js";
import { discover } from "./cluster/resources.js";
import { h } from "./lib/dom.js";
import { startAges } from "./widgets/parts.js";

function showMessage(title, ...paragraphs) {
  document.body.replaceChildren(
    h(
      "main",
      { class: "gate" },
      h("img", { src: "/static/icon.svg", alt: "" }),
      h("h1", title),
      paragraphs.map((content) => h("p", content)),
    ),
  );
}

function showLogin(error) {
  addEventListener("storage", () => location.reload()); // the user has logged in with another tab
  showMessage("Log in to Windlass", `${error.message[0].toUpperCase()}${error.message.slice(1)}.`, [
    "Run ",
    h("code", "windlass dashboard"),
    ", or press Enter where it is running, and open the new link.",
  ]);
}

const loginCode = () => new URLSearchParams(location.hash.slice(1)).get("login");

async function start() {
  showMessage("Connecting…");
  const code = loginCode();
  if (code !== null) history.replaceState(null, "", "/#/");
  try {
    await (code === null ? loadSession() : logIn(code));
    await discover();
  } catch (error) {
    if (error.reason === "LoginRequired") return showLogin(error);
    return showMessage("Cannot reach the cluster", error.message, h("button", { onclick: start }, "Try again"));
  }
  const stopShell = await startShell();
  whenLoggedOut((error) => {
    stopShell();
    showLogin(error);
  });
}

addEventListener("hashchange", () => {
  if (loginCode() !== null) location.reload();
});
applyTheme();
startAges();
start();
