"""Builds an Ingress and a Service for each host and path of the routers.

Both are named after the host and the path. An apply without `--prune` therefore leaves no Ingress behind that serves a
path with the restrictions that it had before, however the routers are renamed or moved.
"""

from collections import defaultdict

from windlass import Obj
from windlass.objects import annotations_of
from windlass_compose.markers import TRAEFIK
from windlass_compose.names import digest_of, object_name
from windlass_compose.translation.drafts import Draft, Project
from windlass_compose.translation.inputs import TranslationError
from windlass_compose.translation.network.ports import ACME, NGINX, add_backend
from windlass_compose.translation.storage.files import add_secret
from windlass_compose.translation.traefik.proxy import Proxy, below, is_false, is_proxy, options_of, sections
from windlass_compose.translation.traefik.routers import Router, read_router
from windlass_compose.translation.traefik.rules import Match

LIKE_TRAEFIK = {"proxy-body-size": "0", "proxy-request-buffering": "off", "proxy-read-timeout": "3600"}
HTTP_PORT = 80
REST = "/?(.*)"
"""Ends every prefix, so that their lengths still order them. Traefik's prefixes need not end at a slash."""
HOW_TO_ENABLE = "to serve Traefik's routers with the ingress, add `-O traefik=true`, or `x-windlass: {traefik: true}`"


def record_option(project: Project, workloads: list[Obj]) -> None:
    """Note the option on the workloads, where the next apply finds it."""
    if not _option_of(project):
        return
    for workload in workloads:
        workload["metadata"].setdefault("annotations", {})[TRAEFIK] = "true"


def _option_of(project: Project) -> bool | None:
    """Return the value of the option `traefik`. Once it was true, it is until the user sets it to false."""
    was_given = any(TRAEFIK in annotations_of(workload) for workload in project.facts.deployed.workloads)
    return True if project.facts.traefik is None and was_given else project.facts.traefik


def add_routers(project: Project) -> None:
    """Serve the routers of the services that enable `traefik`, and leave out Traefik. Call it before other steps."""
    option = _option_of(project)
    default = (project.model.get("x-windlass") or {}).get("traefik", False) if option is None else option
    drafts = list(project.drafts.values())
    labels = {draft.name: _labels_of(draft) for draft in drafts}
    enabled = [draft for draft in drafts if draft.section("x-windlass").get("traefik", default)]
    proxies = [draft for draft in drafts if is_proxy(draft.source)]
    for draft in drafts:
        is_undecided = draft not in enabled and "traefik" not in draft.section("x-windlass")
        if draft in proxies and enabled and draft.section("x-windlass").get("traefik", True):
            _leave_out(draft)
        elif is_undecided and draft in proxies:
            # An error hides the warnings, and the ingress may have Traefik's port.
            is_taken = any(
                claims[0].owner for (number, _), claims in project.facts.ports.items() if number == HTTP_PORT
            )
            report = draft.reject if is_taken else draft.warn
            report("image", f"Traefik cannot see the labels of containers in a cluster; {HOW_TO_ENABLE}")
        elif is_undecided and below(labels[draft.name], "http.routers"):
            draft.warn("labels", f"no proxy reads them, so nothing serves their hosts; {HOW_TO_ENABLE}")
    proxy = Proxy(proxies[0].source if proxies else {})
    middlewares = sections(
        below({key: text for own in labels.values() for key, text in own.items()}, "http.middlewares")
    )
    routers = []
    for draft in enabled:
        own = labels[draft.name]
        if draft in proxies or is_false(own.get("enable", str(proxy.exposes_all))):
            continue
        if below(own, "tcp") or below(own, "udp"):
            draft.warn("labels", "the ingress has no TCP or UDP routers; publish their ports with `ports`")
        names = sections(below(own, "http.routers"))
        routers += [read_router(draft, name, own, proxy, middlewares) for name in names]
    if routers and not proxy.entry_points:
        routers[0].draft.warn("labels", "Traefik's own configuration is not read; repeat its middlewares in the labels")
    _serve(routers)


def _labels_of(draft: Draft) -> dict[str, str]:
    labels = draft.section("labels") | draft.section("deploy", "labels")
    draft.charge(labels)
    return below({name.lower(): str(text).strip() for name, text in labels.items()}, "traefik")


def _leave_out(draft: Draft) -> None:
    del draft.project.drafts[draft.name]
    for other in draft.project.drafts.values():
        shared = [
            *(other.source.get("volumes_from") or ()),
            *(other.source.get(key) for key in ("network_mode", "pid", "ipc")),
        ]
        if any(draft.name in str(entry).split(":") for entry in shared):
            raise TranslationError(
                f"services.{other.name}: it shares volumes or namespaces with {draft.name}, "
                "which the ingress replaces; remove the service, or that key"
            )
    draft.warn(
        "image",
        "the ingress replaces Traefik, so this service does not run; `windlass up --ingress` starts the ingress",
    )
    if below(options_of(draft.source), "providers.file"):
        draft.warn("command", "the routers of Traefik's file provider are not served; write Ingresses for them")


def _by_match(routers: list[Router]) -> dict[Match, list[Router]]:
    """Return the routers that lead to a service by host and path, those with TLS first. Report the others."""
    secured = {match for router in routers if router.is_tls for match in router.matches}
    secured_hosts = {match.host for match in secured}
    by_match: dict[Match, list[Router]] = defaultdict(list)
    for router in sorted(routers, key=lambda router: not router.is_tls):
        # If TLS routers serve the same requests, a redirect to them admits no further client, whatever this
        # router's middlewares do.
        has_tls_equivalent = not router.is_tls and router.matches and secured.issuperset(router.matches)
        if router.error and has_tls_equivalent:
            router.warn("it is replaced by a redirect to HTTPS")
        elif router.error:
            router.reject(router.error)
        elif router.is_tls or router.is_plain:
            for match in router.matches:
                by_match[match].append(router)
        elif not secured_hosts.issuperset(match.host for match in router.matches):
            router.warn("it only redirects to HTTPS, where no router serves its host; add one with `tls=true`")
    return by_match


def _serve(routers: list[Router]) -> None:
    """Serve each host and path by one router. The ingress has the same settings for HTTP and HTTPS."""
    for match, (first, *others) in _by_match(routers).items():
        is_plain = first.is_plain
        for other in others:
            if (other.draft.name, other.port, other.effects) == (first.draft.name, first.port, first.effects):
                is_plain = is_plain or other.is_plain
            elif first.is_tls and not other.is_tls:
                other.warn(f"it is replaced by a redirect to HTTPS, which the router {first.name} serves")
            else:
                other.reject(f"the router {first.name} also serves {match.host}{match.path}; remove one of them")
        _add_ingress(first, match, is_plain=is_plain)


def _add_ingress(router: Router, match: Match, *, is_plain: bool) -> None:
    draft = router.draft
    effects = router.effects
    if effects.is_restricted and not match.host:
        router.reject("without a host, its restrictions would not apply to the hosts of other routers; add `Host`")
    name = object_name(f"{match.host or 'any'} {match.path}{' exact' if match.is_exact else ''}")
    path, settings = _path(router, match)
    settings = LIKE_TRAEFIK | effects.annotations | settings | ({"ssl-redirect": "false"} if is_plain else {})
    if effects.users:
        settings["auth-secret"] = add_secret(draft, "labels", {"auth": "\n".join(effects.users).encode()})
    annotations = {NGINX + key: text for key, text in settings.items()}
    host = {"host": match.host} if match.host else {}
    backend = add_backend(draft, name, digest_of(match), router.port)
    rule = host | {"http": {"paths": [path | backend]}}
    spec: Obj = {"rules": [rule]}
    if router.is_tls:
        spec["tls"] = [{"hosts": [match.host]} if match.host else {}]
        if router.has_resolver and match.host:
            spec["tls"][0]["secretName"] = f"{object_name(match.host)}--tls"
            annotations[ACME] = "true"
        else:
            router.warn("it gets the ingress's default certificate; for an automatic one, set `tls.certresolver`")
    ingress = draft.manifest("networking.k8s.io/v1", "Ingress", name, spec=spec)
    ingress["metadata"]["annotations"] = annotations
    draft.objects.append(ingress)


def _path(router: Router, match: Match) -> tuple[Obj, dict[str, str]]:
    """Return the path of an Ingress, and the annotations that it needs."""
    prefix = match.path.rstrip("/")
    overlapping = (
        strip for strip in router.effects.stripped if match.path.startswith(strip) or strip.startswith(prefix)
    )
    stripped = next(overlapping, "")
    if stripped and (match.is_exact or stripped != prefix):
        router.reject(f"the ingress can strip only the whole prefix of a rule; use PathPrefix(`{stripped}`)")
    if match.is_exact or not prefix:
        return {"path": match.path, "pathType": "Exact" if match.is_exact else "Prefix"}, {}
    pattern = prefix.replace(".", r"\.") + ("/(.*)" if match.path.endswith("/") else REST)
    settings = {"rewrite-target": "/$1", "x-forwarded-prefix": prefix} if stripped else {}
    return {"path": pattern, "pathType": "ImplementationSpecific"}, settings | {"use-regex": "true"}
