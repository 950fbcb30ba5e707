"""The files of a shop. A migration adds a table to a shared claim, and the web server's page is the table that it needs."""

import base64
import hashlib
import json
from dataclasses import dataclass, field

PORT = 8080
DRAIN_SECONDS = 15
"""A web server outlives its endpoint, also if the manager is killed between the two."""
RECORD_START = """
[ -e /data/table-$SCHEMA ] && found=yes || found=no
echo "ROLE=$ROLE POD=$POD CODE=$CODE SCHEMA=$SCHEMA FOUND=$found" $(env | grep ^SHOP_) >> /data/starts
"""
MIGRATE = """
sleep 0.5
[ "$FAULT" = migration ] && exit 1
for number in $(seq $SCHEMA); do [ -e /data/table-$number ] || echo rows > /data/table-$number; done
"""
SERVE = f"""
[ "$FAULT" = crash ] && exit 1
mkdir -p /tmp/www
ln -sf /data/table-$SCHEMA /tmp/www/table
ln -sf /data/starts /tmp/www/starts
[ "$FAULT" = unready ] && rm /tmp/www/table || touch /tmp/www/ready
httpd -p {PORT} -h /tmp/www
"""
IDLE = "trap 'exit 0' TERM; sleep 3600 & wait"
HOOKS = {
    "helm": {"helm.sh/hook": "pre-install,pre-upgrade"},
    "helm-deleted": {"helm.sh/hook": "pre-install,pre-upgrade", "helm.sh/hook-delete-policy": "hook-succeeded"},
    "argo": {"argocd.argoproj.io/hook": "PreSync"},
    "argo-waves": {"argocd.argoproj.io/hook": "Sync", "argocd.argoproj.io/sync-wave": "-1"},
}
STRATEGIES = {
    "default": {},
    "surge": {"strategy": {"rollingUpdate": {"maxSurge": 2, "maxUnavailable": 0}}},
    "recreate": {"strategy": {"type": "Recreate"}},
}
EXTRAS = ("mailer", "metrics", "notes")


@dataclass(frozen=True)
class Files:
    """One state of the shop's repository."""

    code: str = "v1"
    schema: int = 1
    settings: dict = field(default_factory=lambda: {"SHOP_MODE": "m1", "SHOP_LIMIT": "l1"})
    secrets: dict = field(default_factory=lambda: {"SHOP_PASSWORD": "p1", "SHOP_TOKEN": "t1"})
    uses_string_data: bool = True
    generates_names: bool = False
    hooks: str = "helm"
    replicas: int = 1
    web_strategy: str = "default"
    worker_strategy: str = "default"
    extras: frozenset = frozenset()
    fault: str = ""

    @property
    def settings_name(self):
        return self._name("settings", self.settings)

    @property
    def secret_name(self):
        return self._name("secrets", self.secrets)

    def _name(self, prefix, values):
        digest = hashlib.sha256(json.dumps(values, sort_keys=True).encode()).hexdigest()
        return f"{prefix}-{digest[:8]}" if self.generates_names else prefix

    def objects(self):
        """Return the manifests. The workloads come first, so that the order of the files helps nothing."""
        web = self._deployment("web", SERVE, self.web_strategy, self.replicas)
        pod = web["spec"]["template"]["spec"]
        pod["containers"][0]["readinessProbe"] = {"httpGet": {"path": "/ready", "port": PORT}, "periodSeconds": 1}
        pod["containers"][0]["lifecycle"] = {"preStop": {"sleep": {"seconds": DRAIN_SECONDS}}}
        objects = [web, self._deployment("worker", "", self.worker_strategy), self._migration(), *self._inputs()]
        if "mailer" in self.extras:
            objects.append(self._deployment("mailer", "", "default"))
        if "metrics" in self.extras:
            objects.append(_service("metrics", 9090))
        if "notes" in self.extras:
            objects.append(_object("v1", "ConfigMap", "notes", data={"code": self.code}))
        return [*objects, _service("web", 80_000 if self.fault == "rejected" else 80)]

    def _inputs(self):
        encoded = {key: base64.b64encode(value.encode()).decode() for key, value in self.secrets.items()}
        secrets = {"stringData": self.secrets} if self.uses_string_data else {"data": encoded}
        claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "10Mi"}}}
        inputs = [
            _object("v1", "ConfigMap", self.settings_name, data=self.settings),
            _object("v1", "Secret", self.secret_name, **secrets),
        ]
        if self.hooks == "argo-waves":
            inputs[0]["metadata"]["annotations"] = {"argocd.argoproj.io/sync-wave": "-2"}
        data = _object("v1", "PersistentVolumeClaim", "data", spec=claim)
        for obj in (inputs[1], data):  # a rollback may keep these, so their wave never changes
            obj["metadata"]["annotations"] = {"argocd.argoproj.io/sync-wave": "-2"}
        return [*inputs, data]

    def _migration(self):
        pod = self._pod("migrate", MIGRATE) | {"restartPolicy": "Never"}
        job = _object("batch/v1", "Job", "migrate", spec={"backoffLimit": 0, "template": {"spec": pod}})
        job["metadata"]["annotations"] = HOOKS[self.hooks]
        return job

    def _deployment(self, role, script, strategy, replicas=1):
        template = {"metadata": {"labels": {"app": role}}, "spec": self._pod(role, script + IDLE)}
        spec = {"replicas": replicas, "selector": {"matchLabels": {"app": role}}, "template": template}
        return _object("apps/v1", "Deployment", role, spec=spec | STRATEGIES[strategy])

    def _pod(self, role, script):
        variables = {"ROLE": role, "CODE": self.code, "SCHEMA": str(self.schema)}
        if self.fault and role == ("migrate" if self.fault == "migration" else "web"):
            variables["FAULT"] = self.fault
        env = [{"name": name, "value": value} for name, value in variables.items()]
        container = {
            "name": "main",
            "image": "busybox:local",
            "command": ["sh", "-c", RECORD_START + script],
            "env": [*env, {"name": "POD", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}],
            "envFrom": [{"configMapRef": {"name": self.settings_name}}, {"secretRef": {"name": self.secret_name}}],
            "volumeMounts": [{"name": "data", "mountPath": "/data"}],
        }
        return {
            "containers": [container],
            "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}],
        }


def _service(name, port):
    return _object(
        "v1", "Service", name, spec={"selector": {"app": "web"}, "ports": [{"port": port, "targetPort": PORT}]}
    )


def _object(api_version, kind, name, **fields):
    return {"apiVersion": api_version, "kind": kind, "metadata": {"name": name}, **fields}
