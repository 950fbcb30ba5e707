// The terminal emulator, in a sandboxed frame. It receives output as bytes, and sends {input}, {size} and {leave}.
// This is a classic script, because a frame without an origin cannot load modules.

const terminal = new Terminal({
  fontFamily: "ui-monospace, Menlo, Consolas, 'DejaVu Sans Mono', monospace",
  fontSize: 13,
  scrollback: 5000,
  theme: { background: "#10151b", foreground: "#dbe2ea" },
});
const fitter = new FitAddon.FitAddon();
const send = (message) => parent.postMessage(message, new URL(location.href).origin);

terminal.loadAddon(fitter);
terminal.open(document.getElementById("screen"));
terminal.onData((input) => send({ input }));
// The shell needs Tab and Escape, so without another key a keyboard user could not leave the terminal.
terminal.attachCustomKeyEventHandler((event) => {
  if (event.key !== "Tab" || !event.shiftKey) return true;
  event.preventDefault();
  if (event.type === "keydown") send({ leave: true });
  return false;
});
addEventListener("message", ({ source, data }) => {
  if (source === parent) terminal.write(data);
});
addEventListener("focus", () => terminal.focus());
new ResizeObserver(() => {
  fitter.fit();
  send({ size: { cols: terminal.cols, rows: terminal.rows } });
}).observe(document.getElementById("screen"));
