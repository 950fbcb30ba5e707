"""The scenario's pods, claims and slices."""

GPU, NIC = "plugin.test/gpu", "watched.test/nic"
V1, V1BETA1 = "v1.dra.test", "v1beta1.dra.test"
CLAIMS = {
    "shared": {"first": (V1, "a"), "second": (V1, "b")},
    "mixed": {"new": (V1, "c"), "old": (V1BETA1, "a")},
    "late": {"only": (V1, "d")},
}
"""The driver and the device that each request of a claim selects."""
TEMPLATE = {"only": (V1, "e")}
DRA_DEVICES = {V1: "abcde", V1BETA1: "a"}
REPORT = (
    'echo "$GPU $NIC $OVERRIDDEN" $(ls /dev | grep -E "gpu|nic") $(grep " /shared " /proc/mounts | cut -d" " -f4 | cut -c-2);'
    "echo $(env | grep ^CDI_ | sort)"
)
"""Prints what the device plugins gave the container, and on a second line the variables from CDI."""
RUN = 'trap exit TERM; seen=$(cat /shared/$HOSTNAME); {}; while [ "$(cat /shared/$HOSTNAME)" = "$seen" ]; do sleep 0.2; done'
"""Exits when the pod's file changes."""


def container(name, limits=None, claims=(), *, exits=False, **fields):
    waits = RUN.format(REPORT) if GPU in (limits or {}) else f"trap exit TERM; {REPORT}; sleep 3600 & wait"
    uses = [dict(zip(("name", "request"), use.split("/"), strict=False)) for use in claims]
    return {
        "name": name,
        "command": ["sh", "-c", REPORT if exits else waits],
        "env": [{"name": "OVERRIDDEN", "value": "by the pod"}],
        "resources": {"limits": limits or {}, "claims": uses},
        **fields,
    }


def claims(*names):
    return [{"name": name, "resourceClaimName": name} for name in names]


PODS = {
    "reusing": {
        "initContainers": [container("init", {GPU: 1}, exits=True)],
        "containers": [container("main", {GPU: 2, NIC: 2})],
    },
    "sidecar": {
        "initContainers": [
            container("init", {GPU: 1}, exits=True),
            container("side", {GPU: 1}, restartPolicy="Always"),
        ],
        "containers": [container("main", {GPU: 1})],
    },
    "single": {"containers": [container("main", {GPU: 1})]},
    "finishing": {"containers": [container("main", {GPU: 1}, ["own"], exits=True)], "restartPolicy": "Never"}
    | {"resourceClaims": [{"name": "own", "resourceClaimTemplateName": "template"}]},
    "claiming": {
        "containers": [container("main", claims=["shared/first", "mixed"]), container("other")],
        "resourceClaims": claims("shared", "mixed"),
    },
    "sharing": {"containers": [container("main", claims=["shared"])], "resourceClaims": claims("shared")},
    "forced": {"containers": [container("main", {GPU: 1}, ["late"])], "resourceClaims": claims("late")},
    "after-agent": {"containers": [container("main", {GPU: 1}, ["shared/second"])], "resourceClaims": claims("shared")},
    "after-drivers": {"containers": [container("main", {GPU: 1}, ["late"])], "resourceClaims": claims("late")},
}


def drivers_pod(kubelet_dir):
    """Return a spec with the volumes of a driver's pod, which make a Windlass node prepare its directory."""
    folders = ("device-plugins", "plugins_registry", "pod-resources")
    volumes = [{"name": f"v{i}", "hostPath": {"path": str(kubelet_dir / name)}} for i, name in enumerate(folders)]
    mounts = [{"name": f"v{i}", "mountPath": f"/{name}"} for i, name in enumerate(folders)]
    return {"containers": [container("main", volumeMounts=mounts)], "volumes": volumes}


def pod(name, spec, image):
    images = {key: [{**each, "image": image} for each in spec.get(key, ())] for key in ("initContainers", "containers")}
    return {"metadata": {"name": name}, "spec": {**spec, **images, "terminationGracePeriodSeconds": 2}}


def claim_spec(requests):
    def selecting(driver, device):
        expression = f'device.driver == "{driver}" && device.attributes["{driver}"].name == "{device}"'
        return {"deviceClassName": "any", "selectors": [{"cel": {"expression": expression}}]}

    return {"devices": {"requests": [{"name": name, "exactly": selecting(*pair)} for name, pair in requests.items()]}}


def resource_slice(driver, node_name):
    devices = [{"name": name, "attributes": {"name": {"string": name}}} for name in DRA_DEVICES[driver]]
    pool = {"name": "pool", "generation": 1, "resourceSliceCount": 1}
    return {
        "metadata": {"name": driver},
        "spec": {"driver": driver, "nodeName": node_name, "pool": pool, "devices": devices},
    }


def cdi_specifications():
    """Yield specifications in which each device sets one variable, such as `CDI_v1_a`."""
    kinds = {GPU: [f"gpu{number}" for number in range(8)], NIC: ["nic0", "nic1"]}
    kinds |= {f"{driver}/device": names for driver, names in DRA_DEVICES.items()}
    for kind, names in kinds.items():
        prefix = f"CDI_{kind.split('.')[0]}"
        devices = [{"name": name, "containerEdits": {"env": [f"{prefix}_{name}=1"]}} for name in names]
        yield {"cdiVersion": "0.6.0", "kind": kind, "devices": devices}
