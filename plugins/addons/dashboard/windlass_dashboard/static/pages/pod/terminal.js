// A shell in a container. It starts only on a click, so that a link cannot run a command.
//
// xterm.js runs in a sandboxed frame (terminal/frame.js). This module relays between that frame and the exec WebSocket,
// whose messages begin with a channel number.

import { withQuery } from "../../cluster/api.js";
import { openSocket } from "../../cluster/gateway.js";
import { pathOf, resource } from "../../cluster/resources.js";
import { h } from "../../lib/dom.js";
import { muted } from "../../widgets/parts.js";
import { emptyState, permissionState } from "../../widgets/states.js";
import { chosenContainer } from "./containers.js";

const STDIN = 0;
const ERROR = 3;
const RESIZE = 4;
const SHELL = ["sh", "-c", "export TERM=xterm-256color; command -v bash >/dev/null && exec bash; exec sh"];

export function terminalTab(scope, current) {
  const container = chosenContainer(scope, current);
  const screen = h("div", { class: "console" }, emptyState("Connect to start bash or sh in the container."));
  let shell = null;
  const leave = () => (toolbar.querySelector("button:enabled") ?? container.field).focus();
  const connect = () => {
    const query = new URLSearchParams({ container: container.name, stdin: true, stdout: true, tty: true });
    for (const word of SHELL) query.append("command", word);
    shell = new Shell(`${pathOf(resource("pods"), current().metadata, "exec")}?${query}`, scope, leave);
    screen.replaceChildren(shell.frame);
    scope.refresh();
  };
  const controls = () => {
    const isRunning = container.status()?.state?.running;
    return shell?.isOpen
      ? [h("button", { onclick: () => shell.close() }, "Disconnect"), muted(shell.status), keyHint()]
      : [
          h("button", { class: "primary", disabled: !isRunning, onclick: connect }, "Connect"),
          muted(isRunning ? shell?.status : "The container is not running."),
        ];
  };
  const toolbar = h("div", { class: "toolbar" }, container.field, scope.live(controls));
  return scope.once(
    () => permissionState(scope, "create", "pods/exec", current().metadata),
    () => [toolbar, screen],
  );
}

const keyHint = () => h("span", { class: "actions muted" }, h("span", h("kbd", "Shift+Tab"), " leaves the terminal"));

class Shell {
  frame = h("iframe", { src: "/static/terminal/frame.html", sandbox: "allow-scripts", title: "Terminal" });
  isOpen = true;
  status = "Connecting…";
  #socket = null;
  #queued = [];
  #scope;

  constructor(target, scope, onLeave) {
    this.#scope = scope;
    scope.signal.addEventListener("abort", () => this.close());
    addEventListener(
      "message",
      ({ source, data }) => {
        if (source !== this.frame.contentWindow) return;
        if (data.leave) return onLeave(); // also after the shell has exited
        if (!this.isOpen) return;
        this.#socket ??= this.#open(target); // the frame's first message shows that it is ready for output
        if (data.size) this.#send(RESIZE, JSON.stringify({ Width: data.size.cols, Height: data.size.rows }));
        else this.#send(STDIN, data.input);
      },
      { signal: scope.signal },
    );
  }

  close(status = "Disconnected.") {
    if (!this.isOpen) return;
    this.isOpen = false;
    this.#socket?.close();
    this.#report(status);
  }

  #open(target) {
    const socket = openSocket(withQuery("/exec", { target }));
    socket.onopen = () => {
      for (const message of this.#queued.splice(0)) socket.send(message);
      this.frame.focus();
      this.#report("Connected");
    };
    socket.onmessage = ({ data }) => {
      const channel = new Uint8Array(data)[0];
      const payload = new Uint8Array(data, 1);
      if (channel !== ERROR) {
        this.frame.contentWindow?.postMessage(payload, "*"); // a sandboxed frame has no origin
      } else if (payload.length > 0) {
        const status = JSON.parse(new TextDecoder().decode(payload));
        this.close(status.message ?? "The shell has exited.");
      }
    };
    socket.onclose = () => this.close("The connection was lost.");
    return socket;
  }

  #send(channel, text) {
    const message = new TextEncoder().encode(String.fromCharCode(channel) + text);
    if (this.#socket.readyState === WebSocket.CONNECTING) this.#queued.push(message);
    else this.#socket.send(message);
  }

  #report(status) {
    this.status = status;
    this.#scope.refresh();
  }
}
