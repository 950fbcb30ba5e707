"""The options of the format `compose`, as `-O NAME=VALUE` takes them."""

OPTIONS = {
    "project-name": "the project's name, instead of COMPOSE_PROJECT_NAME, the key `name` or the directory's name",
    "project-directory": "the directory that relative paths start from, instead of that of the first file",
    "profile": "a profile to enable, instead of COMPOSE_PROFILES; repeatable",
    "env-file": "a file of variables, instead of COMPOSE_ENV_FILES or .env; repeatable",
    "traefik": "true serves the routers in Traefik's labels with the ingress, until it is set to false",
    "pull": "when to pull images before deploying, instead of `pull_policy`: always, missing or never",
    "rerun": "a service to run again although it has not changed; repeatable",
    "retry": "false keeps a new run of a service without `restart`, ports and health check from being retried",
    "renew-anon-volumes": "a service whose anonymous volumes are replaced by empty ones, or * for all; repeatable",
    "retranslate": "an unchanged service that gets this release's translation, or * for all; repeatable",
}
