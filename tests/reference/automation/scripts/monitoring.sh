# A health check parses status, doctor, top, why and the metrics.
# Manual: operate/troubleshooting.md, operate/monitoring.md, reference/api.md
source "$(dirname "$0")/observe.sh"
use_namespace monitoring

exits 0 'windlass status >status.txt'
prints $'apiserver\nhostagent\nmanager\nsupervisor' 'awk "\$2 == \"running,\" {print \$1}" status.txt | sort'
exits 0 'grep -q "^API https://.*: ready$" status.txt'
exits 0 'windlass status -o json | jq -e "type == \"object\""'
exits 1 'windlass status --data-dir "$PWD/absent"'
shows 'windlass doctor -o json >doctor.json; echo $?'
shows 'jq -r type doctor.json'

deployment idle 'exec sleep 3600' | windlass apply -f - --wait >&2
eventually 'windlass top pods | grep idle'
shows 'windlass top pods | sed -E "s/^idle\S+/POD/; s/[0-9]+/N/g" | tr -s " "'
shows 'windlass top pods --containers --no-headers | awk "{print \$2, NF}"'
shows 'windlass top nodes | sed -E "2s/^\S+/NODE/; s/[0-9]+/N/g" | tr -s " "'
prints 1 'kubectl top pods --no-headers | wc -l'
exits 1 'windlass top pods absent'
prints 'No problems found in deployment/idle.' 'windlass why idle | sed -n 1p'
prints '[]' 'windlass why -o json | jq -c .problems'

deployment shop 'httpd -f -p ${PORT:?is not set}' >shop.yaml
exits 1 'windlass apply -f shop.yaml --wait --timeout 3m'
exits 1 'windlass why shop >why.txt'
prints 'error: deployment/shop' 'head -1 why.txt'
exits 1 'windlass why -o json >why.json'
prints '["error","CrashLoop"]' 'jq -c ".problems[] | [.severity, .reason]" why.json'
shows 'jq -cS ".problems[0] | .object | del(.uid)" why.json'
exits 0 'jq -e ".problems[0] | .cause and .evidence and .fix and .pod" why.json'
exits 0 'windlass status'
shows 'windlass why deployment/absent >/dev/null; echo $?'

eval "$(windlass token env)"
prints ok 'curl -sS --cacert "$WINDLASS_CA" "$WINDLASS_URL/livez"'
prints 'apiserver_storage_objects{resource="nodes"} 1.0' \
  'curl -sS --cacert "$WINDLASS_CA" --oauth2-bearer "$WINDLASS_TOKEN" "$WINDLASS_URL/metrics" | grep "storage_objects.*\"nodes\""'
node=$(windlass get nodes -o name)
prints object 'windlass logs "$node" --tail 1 | jq -r type'
windlass delete deployment idle shop >&2
