"""The subset of SPDY/3.1 that kubectl uses. The session does no I/O: it converts between bytes and events."""
