# A runbook backs up the cluster, restores it, restarts it, stops it and starts it again.
# Manual: operate/clusters.md, operate/backups.md
source "$(dirname "$0")/observe.sh"
use_namespace lifecycle
marker() { windlass exec deployment/keeper -- cat /tmp/marker; }

deployment keeper 'exec sleep 3600' | windlass apply -f - --wait >&2
windlass exec deployment/keeper -- sh -c 'echo same container >/tmp/marker'
windlass create secret generic db --from-literal=password=example >&2
echo a-long-passphrase >passphrase.txt
echo another-passphrase >wrong.txt

shows 'windlass backup monday.backup --include-keys --passphrase-file passphrase.txt | sed -E "s/[0-9]+/N/g"'
prints 600 'stat -c %a monday.backup'
exits 1 'windlass backup unattended.backup --include-keys'
prints 'secret/db deleted' 'windlass delete secret db'
windlass create configmap later >&2
exits 1 'windlass restore monday.backup --force --passphrase-file passphrase.txt'
exits 0 'windlass restore monday.backup --force --dry-run --passphrase-file passphrase.txt >plan.txt 2>&1'
prints '  bring back secrets: lifecycle/db' 'grep "bring back secrets" plan.txt'

shows 'windlass down --keep-pods --keep-store'
exits 1 'windlass status'
exits 1 'windlass restore monday.backup --force --passphrase-file wrong.txt'
exits 1 'windlass restore monday.backup --passphrase-file passphrase.txt'
shows 'windlass restore monday.backup --force --passphrase-file passphrase.txt | sed -E "s/[0-9]+/N/g"'
exits 0 'windlass up >up.txt'
shows 'sed -E "s/after [0-9.]+ s/after N s/; s/node [^,]+/node NAME/; s|$WINDLASS_DATA_DIR|DATA|" up.txt'
prints example 'windlass get secret db -o jsonpath={.data.password} | base64 -d'
exits 1 'windlass get configmap later'
prints 'same container' marker

exits 0 'windlass up'
prints $'restarted apiserver\nrestarted manager\nrestarted hostagent' 'windlass restart'
prints 'same container' marker
prints "" '[ "$(windlass kubeconfig)" = "$WINDLASS_DATA_DIR/admin.kubeconfig" ]'

prints 'Windlass is down' 'windlass down --grace 2 | tail -1'
exits 1 'windlass get pods'
exits 0 'windlass down'
exits 0 'windlass up --max-pods 50'
eventually 'windlass get nodes -o "jsonpath={.items[0].status.capacity.pods}" | grep -x 50'  # `up` waits only for the Lease
prints 50 'windlass get nodes -o "jsonpath={.items[0].status.capacity.pods}"'
exits 0 'windlass rollout status deployment/keeper --timeout 3m'
eventually 'windlass exec deployment/keeper -- true'
exits 1 marker
windlass delete deployment/keeper >&2
