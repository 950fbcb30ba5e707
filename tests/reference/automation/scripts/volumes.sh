# A nightly job backs up a volume, and an operator restores it after a mistake.
# Manual: operate/backups.md, manifests/storage.md
source "$(dirname "$0")/observe.sh"
use_namespace volumes

deployment notes 'exec sleep 3600' >notes.yaml
cat >>notes.yaml <<'YAML'
          volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 100Mi}}}
YAML
exits 0 'windlass apply -f notes.yaml --wait'
prints 'data Bound 100Mi RWO standard' 'windlass get pvc --no-headers | awk "{print \$1, \$2, \$4, \$5, \$6}"'
exits 0 'echo buy milk | windlass exec -i deployment/notes -- sh -c "cat >/data/todo"'
exits 1 'windlass volumes backup data --timeout 30s'

echo a-long-password >password.txt
mkdir repository
prints 'backuprepository/main is ready' \
  'windlass volumes repository add main "$PWD/repository" --password-file password.txt | tail -1'
exits 0 'windlass volumes backup data --timeout 3m >backup.txt'
prints 1 'grep -c "^volumebackup/data-.* succeeded" backup.txt'
prints $'CLAIM STATUS\ndata Succeeded' 'windlass volumes list | awk "{print \$1, \$3}"'

windlass exec deployment/notes -- sh -c 'echo oops >/data/todo'
exits 1 'windlass volumes restore data --to data'
exits 0 'windlass volumes restore data --to data --overwrite --timeout 3m >restore.txt'
exits 0 'windlass rollout status deployment/notes --timeout 3m'
prints 'buy milk' 'windlass exec deployment/notes -- cat /data/todo'
exits 0 'windlass volumes discard "$(grep -oP "volumes discard \Kpvc-[0-9a-f-]+" restore.txt)"'

shows 'windlass delete -f notes.yaml'
shows 'windlass delete backuprepository main'
