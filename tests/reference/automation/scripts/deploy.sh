# A CI job previews, deploys, scales, rolls back and prunes an application.
# Manual: start/getting_started.md, manifests/submitting.md
source "$(dirname "$0")/observe.sh"
use_namespace deploy

mkdir site
windlass create configmap site --from-literal TITLE=one --dry-run -o yaml >site/config.yaml
deployment site 'echo $VERSION >/tmp/index.html; exec httpd -f -p 8000 -h /tmp' >site/server.yaml
cat >>site/server.yaml <<'YAML'
          env: [{name: VERSION, value: first}]
          readinessProbe: {httpGet: {port: 8000}, periodSeconds: 1}
YAML

exits 1 'windlass diff -f site'
shows 'windlass apply -f site --dry-run'
exits 0 'windlass apply -f site --wait >applied.txt'
prints $'configmap/site created\ndeployment.apps/site created' 'head -2 applied.txt'
prints 'deployment.apps/site: 1 of 1 pods available' 'tail -1 applied.txt'
exits 0 'windlass diff -f site'
prints $'unchanged\nunchanged' 'windlass apply -f site -o json | jq -r ".. | .action? // empty"'

sed -i s/first/second/ site/server.yaml
shows '{ windlass diff -f site || echo "status $?"; } | grep "^[-+s]"'
prints $'configmap/site unchanged\ndeployment.apps/site configured' 'windlass apply -f site'
prints 'deployment "site" successfully rolled out' 'windlass rollout status deployment/site --timeout 3m | tail -1'
prints second 'windlass exec deployment/site -- cat /tmp/index.html'
shows 'windlass rollout history deployment/site'
shows 'windlass rollout undo deployment/site'
exits 0 'windlass rollout status deployment/site --timeout 3m'
prints first 'windlass exec deployment/site -- cat /tmp/index.html'

exits 1 'windlass scale deployment/site --current-replicas 5 --replicas 2'
prints 'deployment.apps/site scaled' 'windlass scale deployment/site --replicas 2'
exits 0 'kubectl wait --for=jsonpath={.status.availableReplicas}=2 deployment/site --timeout 3m'
prints 'site 2/2 2 2' 'windlass get deployment/site --no-headers | awk "{print \$1, \$2, \$3, \$4}"'

rm site/config.yaml
shows 'windlass apply -f site --prune'
exits 1 'windlass get configmap site'
exits 1 'deployment Bad_Name true | windlass apply -f -'
exits 1 'job failing "exit 3" | windlass apply -f - --wait'
exits 2 'windlass diff -f missing.yaml'
prints 'deployment.apps/site deleted' 'windlass delete -f site'
exits 0 'windlass delete -f site'
exits 1 'windlass delete deployment/site'
