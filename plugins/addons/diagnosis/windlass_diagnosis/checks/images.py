"""Images that a node cannot get."""

import re
from contextlib import suppress
from dataclasses import replace

from windlass.apis.resources import SECRETS
from windlass.plugin.interfaces.pulls import is_rate_limit
from windlass_diagnosis.containers import Container
from windlass_diagnosis.problem import CERTAIN_SECONDS, Problem
from windlass_diagnosis.reader import ClusterReader, UnreadableError
from windlass_diagnosis.wording import listed

REASONS = ("ErrImagePull", "ImagePullBackOff", "ErrImageNeverPull", "InvalidImageName", "RegistryUnavailable")
IMPORT = "give the nodes a local image with `windlass images push IMAGE` or `windlass images import FILE.tar`"
PUSHED = "windlass.internal"
WITHHELD = "was pulled with a Secret that this pod lacks"
_DENIED = re.compile(
    r"(?<!permission )denied|unauthorized|authentication required|no basic auth|forbidden|insufficient_scope",
    re.IGNORECASE,
)
_PLATFORM = re.compile(
    r"no match for platform|no matching manifest for|is not built for|no image for this platform|was imported only for"
)
_UNKNOWN = re.compile(r"not found|manifest unknown|name unknown|does not exist", re.IGNORECASE)


async def unavailable(container: Container, cluster: ClusterReader) -> Problem:
    """Explain a container whose waiting reason is one of `REASONS`."""
    absent = []
    with suppress(UnreadableError):
        for name in _pull_secrets(container):
            if await cluster.get(SECRETS, name, container.pod["metadata"]["namespace"]) is None:
                absent.append(name)  # noqa: PERF401 - those found before an error are kept
    return explain(container, absent)


def explain(container: Container, absent_secrets: list[str]) -> Problem:
    """Classify the runtime's message, which is about the container's image or that of a volume. Pure."""
    for volume in container.pod["spec"].get("volumes") or ():
        source = volume.get("image")
        if source and f'image volume "{volume["name"]}": ' in container.waiting_message:
            spec = {**container.spec, "image": source["reference"], "imagePullPolicy": source.get("pullPolicy")}
            problem = _classify(replace(container, spec=spec), absent_secrets)
            cause = f'Volume "{volume["name"]}": {problem.cause}'.replace("`imagePullPolicy", "`pullPolicy")
            return replace(problem, cause=cause, fix=problem.fix.replace("`imagePullPolicy", "`pullPolicy"))
    return _classify(container, absent_secrets)


def _classify(container: Container, absent_secrets: list[str]) -> Problem:
    image = container.spec["image"]
    message = container.waiting_message
    detail = message.replace(image, "")  # the name itself may contain any of the words

    def certain(reason: str, cause: str, fix: str) -> Problem:
        return Problem(reason, cause, fix, _evidence(container, absent_secrets), grace_seconds=CERTAIN_SECONDS)

    if container.waiting_reason == "InvalidImageName":
        fix = "Write it as `[registry/]name[:tag]`, with the name in lower case."
        return certain("InvalidImageName", f'"{image}" is not a valid image name.', fix)
    if _PLATFORM.search(detail):
        cause = f'Image "{image}" has no version for the platform of the node.'
        fix = "Build or import it for that platform, or choose other nodes with the node selector `kubernetes.io/arch`."
        return certain("ImageNotFound", cause, fix)
    if container.waiting_reason == "ErrImageNeverPull" and WITHHELD not in detail:
        cause = f'Image "{image}" is not on the node, and `imagePullPolicy` is Never.'
        return certain("ImageNotFound", cause, f"Correct the name or the policy, or {IMPORT}.")
    if "cannot pull from registries" in detail:
        cause = f'Image "{image}" is not on the node, which cannot pull images because it does not isolate containers.'
        return certain(
            "ImageNotFound", cause, "Use the image `host`, or run `windlass doctor` on the node to see what it lacks."
        )
    if is_rate_limit(detail):
        cause = f'The registry of image "{image}" limits pulls, and the node has reached that limit.'
        fix = (
            "For a higher limit, put a login in a Secret and name it in `imagePullSecrets`, or run `docker login` on "
            f"the node. Or configure a mirror, or wait: the node tries again.{_policy_advice(container)}"
        )
        return Problem("ImagePullRateLimited", cause, fix, _evidence(container, absent_secrets))
    if _DENIED.search(detail) and PUSHED in image + detail:
        namespace = container.pod["metadata"]["namespace"]
        cause = f'Image "{image}" was pushed to the cluster, and only its own namespace can run it, by its full name.'
        fix = f"Push it with `windlass images push -n {namespace}`, and use the name that the command prints."
        return certain("ImagePullDenied", cause, fix)
    if _DENIED.search(detail) or WITHHELD in detail:
        withheld = f'The node has image "{image}" from a pull with a Secret that this pod lacks.'
        denied = f'The registry denies access to image "{image}": it is private, or its name is wrong.'
        cause = withheld if WITHHELD in detail else denied
        return certain(
            "ImagePullDenied", cause, _credentials_advice(container, absent_secrets) + _policy_advice(container)
        )
    if _UNKNOWN.search(detail):
        fix = f"Correct the name and the tag, or push the image.{_policy_advice(container)}"
        return certain("ImageNotFound", f'The registry has no image "{image}".', fix)
    fix = f"Check the registry's name and that the node can reach it, or {IMPORT}.{_policy_advice(container)}"
    fix += _digest_advice(image)
    return Problem("ImagePullFailed", f'Image "{image}" cannot be pulled.', fix, _evidence(container, absent_secrets))


def _pull_secrets(container: Container) -> list[str]:
    return [secret["name"] for secret in container.pod["spec"].get("imagePullSecrets") or () if secret.get("name")]


def _evidence(container: Container, absent_secrets: list[str]) -> list[str]:
    message = container.waiting_message.partition(f'Back-off pulling image "{container.spec["image"]}": ')
    report = f"pod {container.pod['metadata']['name']}: {message[2] or container.waiting_message}"
    return [report, *(f'the image pull Secret "{name}" does not exist' for name in absent_secrets)]


def _credentials_advice(container: Container, absent_secrets: list[str]) -> str:
    if absent_secrets:
        return f"Create the Secret {listed(absent_secrets)}, of type kubernetes.io/dockerconfigjson, with a login."
    names = _pull_secrets(container)
    if names:
        return f"Check the name, and that the Secret {listed(names)} has a valid login for this registry."
    return "Check the name. For a private image, put a login in a Secret and name it in `imagePullSecrets`."


def _digest_advice(image: str) -> str:
    return " An imported image has no digest, so remove that from the pod's `image`." if "@" in image else ""


def _policy_advice(container: Container) -> str:
    is_always = container.spec.get("imagePullPolicy") == "Always"
    return " To use an image that is already on the node, set `imagePullPolicy: IfNotPresent`." if is_always else ""
