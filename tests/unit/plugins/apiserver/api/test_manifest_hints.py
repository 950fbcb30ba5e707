"""The manifests endpoint's hints, and its conflicts with other field managers."""

import pytest
import yaml

from tests.unit.plugins.apiserver.api.test_manifests import CRD, NAMESPACE, URL, send, widget
from windlass.client.manifests import _encode

DEPLOYMENT = """\
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels:
    app: web
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
      - name: main
        image: app
        command: [serve]
        env:
        - name: PORT
          value: "80"
        resources:
          limits:
            memory: 1Gi
            cpu: 1
        ports:
        - containerPort: 80
          protocol: TCP
"""
WEB = "/apis/apps/v1/namespaces/default/deployments/web"
POD_SPEC = "spec.template.spec"
MAIN = f"{POD_SPEC}.containers[0]"
PORTS = "        ports:\n        - containerPort: 80\n          protocol: TCP\n"
ENV = 'env:\n        - name: PORT\n          value: "80"'
OBJECT_MISTAKES = [
    ('"80"', "8080", 'line 19: quote the value, or YAML reads it as a number: `value: "8080"`'),
    ('"80"', "1.10", 'line 19: quote the value, or YAML reads it as a number: `value: "1.10"`'),
    ("    app: web\ns", "    app: yes\ns", 'line 6: quote the value, or YAML reads it as a boolean: `app: "yes"`'),
    ("[serve]", "[sleep, 5]", 'line 16: quote the value, or YAML reads it as a number: `"5"`'),
    ("[serve]", "[echo a: b]", "line 16: this item must be a string, not a mapping; put text that contains `: ` in quotes"),
    ("image: app", "image: [app]", "line 15: `image` must be one string, not a list"),
    ("replicas: 2", 'replicas: "2"', "line 8: remove the quotes: `replicas: 2`"),
    ("replicas: 2", 'paused: "true"', "line 8: remove the quotes: `paused: true`"),
    ("replicas: 2", "minReadySeconds: 5s", "line 8: `minReadySeconds` must be a whole number"),
    ("replicas: 2", "strategy: {rollingUpdate: {maxSurge: '1'}}", "line 8: remove the quotes: `maxSurge: 1`"),
    ("replicas: 2", "replicas: ${N}", "line 8: `${N}` is a placeholder that nothing has replaced; render the file first, as envsubst does"),
    ("TCP", "tcp", "line 26: did you mean `protocol: TCP`?"),
    ("TCP", "http", "line 26: `protocol` must be one of SCTP, TCP, UDP"),
    ("1Gi", "1" * 200_000 + "x", "line 22: `memory` must be a quantity such as `128Mi` or `2G`"),
    ("1Gi", "128MB", "line 22: write `memory: 128M` or `memory: 128Mi`"),
    ("1Gi", "512K", "line 22: write `memory: 512k` or `memory: 512Ki`"),
    ("1Gi", "1,5 GiB", "line 22: write `memory: 1.5Gi`"),
    ("1Gi", "2gigs", "line 22: write `memory: 2G` or `memory: 2Gi`"),
    ("1Gi", "50%", "line 22: `memory` must be a quantity such as `128Mi` or `2G`"),
    ("cpu: 1", "cpu: 2 cores", "line 23: write `cpu: 2`"),
    ("cpu: 1", "cpu: 500mCPU", "line 23: write `cpu: 500m`"),
    ("[serve]", "npm run 'a b'", 'line 16: `command` must be a list: `command: ["npm", "run", "a b"]`'),
    ("- containerPort", "  containerPort", "line 24: `ports` must be a list; start each item with a dash, as in `- containerPort:`"),
    (ENV, "env: {PORT: a}", "line 17: `env` must be a list; write each entry as `- name: PORT` with `value:` on the next line"),
    (ENV, "env: [PORT=80]", "line 17: this item must be a mapping with fields such as `name`, `value`, `valueFrom`"),
    ("    app: web\ns", "  - app: web\ns", "line 5: `labels` must be a mapping, not a list; remove the dashes"),
    ("    app: web\ns", "    app:web\ns", "line 5: put a space after the colon: `app: web`"),
    (PORTS, "      ports: [{containerPort: 80}]\n", f"line 24: `ports` belongs in `{MAIN}`, not in `{POD_SPEC}`; indent it further"),
    (PORTS, "        volumes: [{name: a}]\n", f"line 24: `volumes` belongs in `{POD_SPEC}`, not in `{MAIN}`; indent it less"),
    (PORTS, "        requests: {cpu: 1}\n", f"line 24: `requests` belongs in `{MAIN}.resources`, not in `{MAIN}`; indent it further"),
    (PORTS, "            requests: {cpu: 1}\n", f"line 24: `requests` belongs in `{MAIN}.resources`, not in `{MAIN}.resources.limits`; indent it less"),
    (PORTS, "        runAsUser: 1\n", f"line 24: `runAsUser` belongs in `{MAIN}.securityContext`, not in `{MAIN}`"),
    (PORTS, "        memory: 1Gi\n", f"line 24: `memory` belongs in `{MAIN}.resources.requests`, not in `{MAIN}`"),
    ("env:", "environment:", "line 17: there is no field `environment` here; did you mean `env`?"),
    ("replicas: 2", "volumes: [{name: a}]", f"line 8: `volumes` belongs in `{POD_SPEC}`, not in `spec`; indent it further"),
    ("spec:\n  replicas: 2", "replicas: 2\nspec:", "line 7: `replicas` belongs in `spec`, not at the top level; indent it further"),
    ("image:", "imagee:", "line 15: there is no field `imagee` here; did you mean `image`?"),
    ("containerPort", "container_port", "line 25: `container_port` is spelled `containerPort`"),
    ("containerPort", "port", "line 25: there is no field `port` here; did you mean `containerPort`?"),
    ("image:", "colour:", f"line 15: there is no field `colour` in `{MAIN}`; remove it"),
    ("apps/v1", "extensions/v1beta1", "line 1: write `apiVersion: apps/v1`, which requires `spec.selector`"),
    ("apps/v1", "v1", "line 1: write `apiVersion: apps/v1`"),
    ("Deployment", "deployment", "line 2: write `kind: Deployment`"),
    ("apps/v1\nkind: Deployment", "app/v1\nkind: Deploymnet", "line 1: write `apiVersion: apps/v1`\nline 2: write `kind: Deployment`"),
    ("apps/v1\nkind: Deployment", "batch/v1beta1\nkind: CronJob", "line 1: write `apiVersion: batch/v1`"),
    ("apps/v1\nkind: Deployment", "networking.k8s.io/v1\nkind: ing", "line 2: write `kind: Ingress`"),
    ("apps/v1\nkind: Deployment", "serving.knative.dev/v1\nkind: Service", None),
    ("apps/v1\nkind: Deployment", "gateway.networking.k8s.io/v1\nkind: Gateway", None),
    ("name: main", "name: Main", None),
]  # fmt: skip
FILE_MISTAKES = [
    ("    app: web\ns", "\tapp: web\ns", "line 6: replace the tab with spaces"),
    ("image: app", "image: note: this", "line 15: put a value that contains `: ` in quotes"),
    ("  labels:", "   labels:", "line 5: indent this line less"),
    ("  template:", " template:", "line 10: indent this line exactly as far as the others"),
    ("image: app", "image:app", "line 15: write `key: value` with a space"),
    ("image: app", "image: 'app", "line 15: close the quote"),
    ("image: app", "image: 'it's'", "line 15: text follows the closing quote"),
    ("image: app", r'image: "C:\dir"', "line 15: double each backslash"),
    ("[serve]", "[serve", "line 16: close the bracket"),
    ("[serve]", "- serve", "line 16: start the list on a new line"),
    ("image: app", "image: *.example.org", "line 15: put a value that starts with"),
    ("image: app", "image: !secret", "line 15: put a value that starts with"),
    ("image: app", "image: @daily", "line 15: put a value that starts with"),
    ("image: app", "image: {{ image }}", "line 15: render the template first"),
    ("spec:\n  r", "<<<<<<< HEAD\nspec:\n  r", "line 7: resolve the merge conflict"),
    ("apiVersion: ", "apiVersion:\u00a0", "near line 2: replace the no-break space"),
    ("apiVersion", "apiversion", "`apiversion` is spelled `apiVersion`"),
    ("metadata:\n", "metdata:\n", "`metdata` is spelled `metadata`"),
    ("  name: web\n  labels:", "name: web\nlabels:", "write `name:` on its own line under `metadata:`"),
    ("apps/v1", "Apps/V1", "write `apiVersion: apps/v1`"),
]
KUSTOMIZATION = "apiVersion: kustomize.config.k8s.io/v1beta1\nkind: Kustomization\nmetadata: {name: a}\n"
OTHER_TOOLS = [
    ({"my app/a.yaml": DEPLOYMENT, "my app/kustomization.yaml": KUSTOMIZATION}, "kubectl kustomize 'my app'"),
    ({"a/b/patch.yaml": "- op: add", "a/kustomization.yml": "images: []"}, "kubectl kustomize a"),
    ({"<stdin>": "resources: [a.yaml]"}, "kubectl kustomize DIRECTORY"),
    ({"web/Chart.yaml": "apiVersion: v2\nname: web", "web/values.yaml": "a: 1"}, "helm template NAME web"),
    ({"web/templates/a.yaml": "kind: {{ .Values.kind }}"}, "helm template NAME web"),
]


async def hint_for(api, *documents, **options):
    answer = await send(api, *documents, **options)
    assert answer.status >= 400
    return answer.json["results"][-1].get("hint")


async def test_mistakes_in_objects(api):
    hints = [await hint_for(api, DEPLOYMENT.replace(old, new, 1)) for old, new, _ in OBJECT_MISTAKES]
    assert hints == [hint for *_, hint in OBJECT_MISTAKES]


async def test_mistakes_in_files(api):
    hints = [(await send(api, DEPLOYMENT.replace(old, new, 1))).json["hint"] for old, new, _ in FILE_MISTAKES]
    expected = [start for *_, start in FILE_MISTAKES]
    assert [hint[: len(start)] for hint, start in zip(hints, expected, strict=True)] == expected


async def test_files_of_other_tools_apply_nothing(api):
    for files, command in OTHER_TOOLS:
        content_type, body = _encode({name: text.encode() for name, text in files.items()})
        answer = await api.call("POST", URL, body, headers={"content-type": content_type})
        assert answer.json["hint"].endswith(f"`{command} | windlass apply -f -`")
    assert (await api.call("GET", WEB)).status == 404


async def test_all_mistakes_are_named_at_once_and_the_message_stays(api):
    answer = await send(api, DEPLOYMENT.replace('"80"', "80").replace("1Gi", "1GB").replace("ports", "prots"))
    (result,) = answer.json["results"]
    assert "json: cannot unmarshal number into Go struct field" in result["error"]["message"]
    assert [line.partition(":")[0] for line in result["hint"].splitlines()] == ["line 19", "line 22", "line 24"]


async def test_a_secrets_values_are_not_repeated(api):
    secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: a}\nstringData: {pin: 1234}\ndata: {key: pass word!}"
    assert (await hint_for(api, secret)).splitlines() == [
        'line 4: quote the value, or YAML reads it as a number: `pin: "..."`',
        "line 5: `key` must be base64; a Secret takes plain text under `stringData`",
    ]


async def test_custom_resources_get_hints(api):
    assert (await send(api, NAMESPACE, CRD, widget())).status == 200
    assert await hint_for(api, widget("'1'")) == "line 4: remove the quotes: `size: 1`"
    assert await hint_for(api, widget().replace("size", "Size")) == "line 4: `Size` is spelled `size`"
    assert await hint_for(api, widget().replace("/v1", "/v2")) == "line 1: write `apiVersion: example.org/v1`"


async def change(api, manager, path=f"{WEB}/scale", **spec):
    headers = {"content-type": "application/merge-patch+json"}
    await api.ok("PATCH", f"{path}?fieldManager={manager}", {"spec": spec}, headers=headers)


@pytest.mark.parametrize(
    ("manager", "path", "who"),
    [
        ("windlass-scale", f"{WEB}/scale", "`windlass scale`"),
        ("windlass-dashboard", WEB, "the dashboard"),
    ],
)
async def test_the_file_replaces_manual_changes(api, manager, path, who):
    await send(api, DEPLOYMENT)
    await change(api, manager, path, replicas=5)
    assert "overwrite it with --force-conflicts" in await hint_for(api, DEPLOYMENT, query="fieldManager=operator")
    (result,) = (await send(api, DEPLOYMENT)).json["results"]
    assert result["warnings"] == [f"the file replaces what {who} had set: spec.replicas"]
    assert (await api.get(WEB))["spec"]["replicas"] == 2


async def test_the_file_does_not_replace_an_autoscaler_or_kubectl(api):
    await send(api, DEPLOYMENT)
    await change(api, "windlass-manager", replicas=5)
    assert (await hint_for(api, DEPLOYMENT)).startswith("an autoscaler sets spec.replicas; remove `replicas`")
    await change(api, "kubectl", replicas=7)
    assert (await hint_for(api, DEPLOYMENT)).startswith("kubectl has set spec.replicas; remove that from the file")
    assert (await api.get(WEB))["spec"]["replicas"] == 7


@pytest.mark.parametrize(
    ("source", "other"),
    [
        ("fieldRef: {fieldPath: metadata.name}", "fieldRef: {fieldPath: metadata.uid}"),
        ("resourceFieldRef: {resource: limits.cpu}", "resourceFieldRef: {resource: limits.cpu, divisor: 1m}"),
        ("fileKeyRef: {volumeName: v, path: p, key: K}", "fileKeyRef: {volumeName: v, path: p, key: L}"),
    ],
)
async def test_a_default_in_an_atomic_field_is_no_conflict_with_kubectl(api, source, other):
    text = DEPLOYMENT.replace('value: "80"', f"valueFrom: {{{source}}}") + "      volumes: [{name: v, emptyDir: {}}]\n"
    await api.ok("POST", WEB.replace("/web", "?fieldManager=kubectl-create"), yaml.safe_load(text))
    assert (await hint_for(api, text.replace(source, other))).startswith("kubectl has set")
    scaled = text.replace("replicas: 2", "replicas: 0")
    assert (await hint_for(api, scaled)).startswith("kubectl has set spec.replicas;")
    (result,) = (await send(api, text)).json["results"]
    assert result["action"] == "unchanged"
