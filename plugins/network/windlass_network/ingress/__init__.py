"""Ingress through nginx: `plan` decides (pure), `nginx_config` renders, `nginx` runs it, `controller` watches and reports."""
