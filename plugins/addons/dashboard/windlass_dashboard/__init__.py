"""The web dashboard. `Page` is its only public name; see docs/reference/tool_plugins.md.

    browser ──HTTP on loopback──▶ `windlass dashboard` (gateway/) ──HTTPS, the user's kubeconfig──▶ API server

The API server only publishes the site's files, as one archive (`site.py`). Sessions and credentials stay in the user's
own process, so the dashboard has no rights of its own, and API servers and their workers share no state for it.

Besides the session (`gateway/guard.py`), these protect the user:

- The session token is in `localStorage`, and never in a URL. A request with another `Origin` is rejected, and the page
  cannot be framed.
- Against DNS rebinding, `Host` must be `127.0.0.1`, `localhost` or `[::1]`.
- Pages are built from text nodes. The Content-Security-Policy allows only the dashboard's own scripts, and forbids
  parsing HTML.
- A browser cannot navigate to a pod's content behind `proxy`, because that sends no token. Responses are also
  sandboxed, and cannot set cookies or redirect.
- The terminal emulator runs in a sandboxed frame, without the token or network access. A link cannot start a shell.
- The values of a Secret are hidden until the user asks for them, also in YAML and diffs.
"""

from windlass_dashboard.pages import Page

__all__ = ["Page"]
