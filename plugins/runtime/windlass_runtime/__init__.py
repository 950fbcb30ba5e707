"""The container runtimes: `docker`, `cri`, `process`, and `hollow`, which runs nothing."""
