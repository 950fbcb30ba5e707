"""Kubernetes' device plugins: `driver` registers them, and `connection` calls one."""
