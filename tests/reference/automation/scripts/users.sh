# An onboarding script adds, renews and removes a user, and issues tokens for programs and machines.
# Manual: operate/access_control.md, reference/cli.md
source "$(dirname "$0")/observe.sh"
as_ann() { windlass "$@" --kubeconfig ann.kubeconfig; }
without_dates() { sed -E 's/[0-9-]{10}T[0-9:]{8}Z/DATE/; s|https://[0-9.:]+|URL|'; }

shows 'windlass users add ann --isolate | without_dates'
prints 600 'stat -c %a ann.kubeconfig'
shows 'windlass users list | without_dates'
prints 'configmap/notes created' 'as_ann create configmap notes --from-literal day=monday'
shows 'as_ann get secrets -n kube-system 2>&1; echo $?'
prints ann 'kubectl --kubeconfig ann.kubeconfig auth whoami -o jsonpath={.status.userInfo.username}'
prints restricted 'windlass get namespace ann -o json | jq -r ".metadata.labels[\"pod-security.kubernetes.io/enforce\"]"'
prints 1000 'windlass run --kubeconfig ann.kubeconfig --image busybox:local id -u'

cp ann.kubeconfig first.kubeconfig
exits 0 'windlass users add ann'
exits 0 'windlass get configmap notes --kubeconfig first.kubeconfig'
shows 'windlass users add ann --renew | without_dates'
exits 1 'windlass get configmap notes --kubeconfig first.kubeconfig'
exits 0 'as_ann get configmap notes'

kubectl -n ann create serviceaccount deployer >&2
kubectl -n ann create rolebinding deployer --clusterrole=view --serviceaccount=ann:deployer >&2
eval "$(windlass token env --service-account ann/deployer --ttl 1h)"
status_of() { curl -s -o /dev/null -w '%{http_code}' --cacert "$WINDLASS_CA" --oauth2-bearer "$WINDLASS_TOKEN" "$WINDLASS_URL$1"; }
prints 200 'status_of /api/v1/namespaces/ann/configmaps'
prints 403 'status_of /api/v1/namespaces/ann/secrets'
exits 1 'windlass token env --service-account ann/absent'

shows 'windlass users remove ann'
exits 1 'as_ann get configmap notes'
eventually '[ "$(status_of /api/v1/namespaces/ann/configmaps)" = 401 ]'
prints monday 'windlass get configmap notes -n ann -o jsonpath={.data.day}'
shows 'windlass users remove ann >/dev/null; echo $?'

exits 0 'windlass token create --ttl 1h --description onboarding >join.txt'
shows 'grep -oE -e "windlass join|--[a-z-]+" join.txt'
identifier=$(grep -oP -e '--token \K[a-z0-9]+' join.txt)
prints 1 'windlass token list | grep -c "$identifier.*onboarding"'
exits 0 'windlass token delete "$identifier"'
exits 1 'windlass token list | grep "$identifier"'
