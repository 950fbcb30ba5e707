"""Logs every write to the API, including the rejected ones."""

import logging

import windlass


class LogWrites:
    """Falcon middleware."""

    async def process_response(self, req, resp, _resource, _succeeded):
        if req.context.verb in ("create", "update", "patch", "delete", "deletecollection"):
            user = req.context.user.name
            verb = req.context.verb
            logging.getLogger("writes").info("%s %s %s: %d", user, verb, req.path, resp.status_code)


@windlass.hookimpl
def register_middleware():
    return [windlass.DriverRegistration("log-writes", lambda _context: LogWrites())]
