# An operator searches logs through pipes, follows a Job, and reads the history of a deleted one.
# Manual: start/everyday_commands.md, operate/history.md
source "$(dirname "$0")/observe.sh"
use_namespace logs

deployment chatty 'seq 30000; printf "\033[31mred\033[0m\n"; exec sleep 3600' | windlass apply -f - --wait >&2
pod=$(windlass get pods -l app=chatty -o 'jsonpath={.items[0].metadata.name}')
eventually 'windlass logs "$pod" --tail 1 | grep red'

prints 30001 'windlass logs "$pod" | wc -l'
prints "$(seq 30000 | md5sum)" 'windlass logs "$pod" | sed \$d | md5sum'
prints '^[[31mred^[[0m' 'windlass logs "$pod" --tail 1 | cat -v'
prints '[pod/POD/main] 30000' 'windlass logs deployment/chatty --tail 2 | sed -n "1s/$pod/POD/p"'
prints 30000 'windlass logs -l app=chatty --no-prefix --tail 2 | sed -n 1p'
prints 2 'windlass logs "$pod" --timestamps --tail 2 | grep -cE "^[0-9]{4}-[0-9-]{5}T[0-9:.]+Z "'

# The reader leaves long before the end. What matters to `set -o pipefail` is the status of each side.
shows 'windlass logs "$pod" 2>errors.txt | head -2; echo "${PIPESTATUS[*]}"; cat errors.txt'
shows 'windlass logs deployment/chatty | grep -q " 17$"; echo "${PIPESTATUS[*]}"'
shows 'timeout 60 windlass logs -f "$pod" | grep -m1 -x 17; echo "${PIPESTATUS[*]}"'
exits 0 'windlass logs "$pod" --tail 5 | grep -q 29999'
exits 1 'windlass logs "$pod" | grep -q absent'
exits 1 'windlass logs "$pod" --previous'
exits 1 'windlass logs "$pod" -c absent'
exits 1 'windlass logs absent'

job train 'echo epoch 1; sleep 2; echo loss 0.02' | windlass apply -f - >&2
prints $'epoch 1\nloss 0.02' 'timeout 120 windlass logs -f job/train --no-prefix'
kubectl wait --for=condition=Complete job/train --timeout 2m >&2
prints 'job.batch/train deleted' 'windlass delete job/train'
eventually '[ -z "$(windlass get pods -l job-name=train -o name)" ]'
prints $'epoch 1\nloss 0.02' 'windlass logs job/train | cut -d" " -f2-'
prints $'USER STATE REASON EXIT\nadmin Succeeded Completed 0' 'windlass history job/train | awk "{print \$2, \$3, \$4, \$5}"'
shows 'windlass history job/train -o csv | sed -n 1p'
shows 'windlass usage -o csv | cut -d, -f1,2'
windlass delete deployment/chatty >&2
