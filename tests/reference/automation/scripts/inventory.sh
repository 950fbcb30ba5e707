# A report reads objects as JSON, JSONPath and table columns, and through the REST API.
# Manual: start/everyday_commands.md, manifests/submitting.md, reference/cli.md
source "$(dirname "$0")/observe.sh"
use_namespace inventory

printf 'A=1\nB=two words\n' >settings.env
prints 'configmap/zeta created' 'windlass create configmap zeta --from-env-file settings.env'
prints 'secret/db created' 'windlass create secret generic db --from-literal=password=swordfish'
exits 1 'windlass create secret generic db --from-literal=password=again'
exits 0 'windlass create secret generic db --from-literal=password=marlin --dry-run -o yaml | windlass apply -f -'
prints marlin 'windlass get secret db -o jsonpath={.data.password} | base64 -d'
exits 1 'windlass describe secret db | grep -e marlin -e bWFybGlu'

cat >objects.yaml <<'YAML'
{apiVersion: v1, kind: ConfigMap, metadata: {name: beta, labels: {tier: web}}, data: {rank: "1"}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: alpha, labels: {tier: db}}, data: {rank: "2"}}
---
{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80}]}}
YAML
eval "$(windlass token env)"
api() { curl -sS --fail-with-body --cacert "$WINDLASS_CA" --oauth2-bearer "$WINDLASS_TOKEN" "$WINDLASS_URL$1" "${@:2}"; }
manifests=/apis/windlass.dev/v1/manifests?defaultNamespace=inventory
shows 'api "$manifests" --data-binary @objects.yaml | jq -cS "del(.results[].uid)"'
prints beta 'api /api/v1/namespaces/inventory/configmaps?labelSelector=tier=web | jq -r ".items[].metadata.name"'
exits 22 'api "$manifests" --data-binary "a: ["'

prints $'configmap/alpha\nconfigmap/beta' 'windlass get cm -l tier -o name'
prints 'beta alpha' 'windlass get cm -l tier --sort-by .data.rank -o "jsonpath={.items[*].metadata.name}"'
prints 'alpha=2;beta=1;' 'windlass get cm -l tier -o "jsonpath={range .items[*]}{.metadata.name}={.data.rank};{end}"'
shows 'windlass get cm -l tier -o custom-columns=NAME:.metadata.name,RANK:.data.rank,NONE:.data.none'
shows 'windlass get cm -l tier -L tier --no-headers | awk "{print \$1, \$2, \$4}"'
shows 'windlass get cm zeta -o json | jq -cS "[.apiVersion, .kind, .data, (.metadata | keys)]"'
shows 'windlass get -f objects.yaml -o json | jq -c "[.kind, [.items[].kind]]"'
shows 'windlass get service web -o yaml | grep -v -e uid: -e Timestamp: -e resourceVersion: -e " 10\."'
shows 'windlass get nodes,services,secrets -o wide | grep ^NAME | tr -s " "'
prints Ready 'windlass get nodes --no-headers | awk "{print \$2}"'
prints ok 'windlass get --raw /readyz'

prints '' 'windlass get pods -o name'
prints '' 'windlass get pods'
prints '' 'windlass get pod missing --ignore-not-found'
shows 'windlass get pod missing 2>&1 || echo "status $?"'
exits 1 'windlass get nonsense'
exits 2 'windlass get pods --no-such-option'

exec {changes}< <(exec windlass get cm -l tier=web -w -o name)
watcher=$!
prints configmap/beta 'read -r -t 60 -u "$changes" line && echo "$line"'
kubectl label configmap zeta tier=web >&2
prints configmap/zeta 'read -r -t 60 -u "$changes" line && echo "$line"'
kill "$watcher"
prints $'deleted\ndeleted\ndeleted' 'api "$manifests" -X DELETE --data-binary @objects.yaml | jq -r ".results[].action"'
