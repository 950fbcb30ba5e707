// Watches and logs, multiplexed over one WebSocket. gateway/sockets.py describes the protocol.

import { ApiError, disconnected, loadSession, openSocket } from "./gateway.js";

const receivers = new Map();
let connection = null;
let lastId = 0;

/**
 * Send a GET request, and pass the lines of its response to `onLines` as they arrive.
 * Resolves when the response ends or the signal aborts. Throws ApiError.
 */
export async function stream(target, { accept, signal, onOpen, onLines }) {
  connection ??= connect();
  const socket = await connection;
  if (signal.aborted) return;
  lastId++;
  const id = lastId;
  const decoder = new TextDecoder();
  const { promise, resolve, reject } = Promise.withResolvers();
  let partial = "";
  receivers.set(id, {
    open: () => onOpen?.(),
    data(chunk) {
      const lines = decoder.decode(chunk, { stream: true }).split("\n");
      lines[0] = partial + lines[0];
      partial = lines.pop();
      try {
        onLines(lines);
      } catch (error) {
        receivers.delete(id);
        reject(error);
      }
    },
    end: (error) => (error ? reject(error) : resolve()),
  });
  signal.addEventListener("abort", resolve);
  socket.send(JSON.stringify({ id, target, accept }));
  try {
    await promise;
    if (partial && !signal.aborted) onLines([partial]);
  } finally {
    receivers.delete(id);
    signal.removeEventListener("abort", resolve);
    if (socket.readyState === WebSocket.OPEN) socket.send(JSON.stringify({ id }));
  }
}

function connect() {
  return new Promise((resolve, reject) => {
    const socket = openSocket("/streams");
    socket.onopen = () => resolve(socket);
    socket.onmessage = ({ data }) => dispatch(data);
    socket.onclose = () => {
      connection = null;
      reject(disconnected());
      for (const receiver of receivers.values()) receiver.end(disconnected());
      loadSession().catch(() => {}); // a WebSocket hides its HTTP status, but this request detects an expired session
    };
  });
}

function dispatch(data) {
  if (typeof data !== "string") {
    receivers.get(new DataView(data).getUint32(0))?.data(new Uint8Array(data, 4));
    return;
  }
  const { id, open, error } = JSON.parse(data);
  if (open) receivers.get(id)?.open();
  else receivers.get(id)?.end(error && new ApiError(error));
}
