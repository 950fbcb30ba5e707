// Requests to `windlass dashboard`, and the session that authenticates them.
//
// The token is kept in localStorage, so that links open in new tabs. Unlike a cookie, it is private to this port.

const TOKEN = "windlass.session";
const MAX_MESSAGE_CHARACTERS = 300;
let onLogout = () => {};

/** The user, the kubeconfig's namespace, and other plugins' pages with their errors. */
export const session = { user: "", namespace: "", pages: [], errors: [] };

/** A failed request, built from a Kubernetes Status. `code` is 0 if the gateway did not respond. */
export class ApiError extends Error {
  constructor(status) {
    super(status.message || `the request failed with status ${status.code}`);
    this.code = status.code;
    this.reason = status.reason;
    this.status = status;
  }

  /** Whether the same request may succeed later without a change of permissions. */
  get isTransient() {
    return [0, 401, 429].includes(this.code) || this.code >= 500;
  }
}

export const disconnected = () =>
  new ApiError({ code: 0, message: "no response; check that windlass dashboard and any SSH tunnel are running" });

const timedOut = () => new ApiError({ code: 504, message: "the API server did not respond in time" });

/**
 * Send a request, and return the parsed JSON of its response. Throws ApiError.
 * `onLine` gets each value of a response in JSON Lines as it arrives.
 */
export async function call(path, { token = localStorage.getItem(TOKEN), headers, onHeaders, onLine, ...options } = {}) {
  let response;
  let text;
  try {
    response = await fetch(path, { ...options, headers: { ...headers, Authorization: `Bearer ${token}` } });
    const hasLines = onLine && response.headers.get("Content-Type") === "application/jsonl";
    text = hasLines ? await readLines(response, onLine) : await response.text();
  } catch {
    throw options.signal?.reason?.name === "TimeoutError" ? timedOut() : disconnected();
  }
  onHeaders?.(response.headers);
  const body = response.headers.get("Content-Type")?.includes("json") && text ? JSON.parse(text) : text;
  if (response.ok) return body;
  const status = typeof body === "object" ? body : { message: plainMessage(response, body) };
  const error = new ApiError({ ...status, code: response.status });
  if (error.reason === "LoginRequired") onLogout(error);
  throw error;
}

/** Return the last line. */
async function readLines({ body }, onLine) {
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  let partial = "";
  let last = "";
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    const lines = chunk.value.split("\n");
    lines[0] = partial + lines[0];
    partial = lines.pop();
    for (const line of lines) onLine(JSON.parse(line));
    last = lines.at(-1) ?? last;
  }
  return last;
}

/** Return the message of an error that is not a Status. A proxy's page of HTML is of no use in a banner. */
function plainMessage({ headers, status, statusText }, body) {
  const isText = headers.get("Content-Type")?.startsWith("text/plain");
  return (isText && body.slice(0, MAX_MESSAGE_CHARACTERS)) || `the server responded with ${status} ${statusText}`;
}

export async function loadSession() {
  Object.assign(session, await call("/session"));
}

/** Redeem a login code. A used one does no harm while this browser still has its session. */
export async function logIn(code) {
  try {
    const { token } = await call("/login", { method: "POST", token: encodeURIComponent(code) });
    localStorage.setItem(TOKEN, token);
  } catch (error) {
    return loadSession().catch(() => Promise.reject(error));
  }
  await loadSession();
}

export function whenLoggedOut(callback) {
  onLogout = callback;
}

export function openSocket(path) {
  const socket = new WebSocket(`ws://${location.host}${path}`, ["windlass", `bearer.${localStorage.getItem(TOKEN)}`]);
  socket.binaryType = "arraybuffer";
  return socket;
}
