# A maintenance job streams data into and out of a container, copies files and forwards a port.
# Manual: start/everyday_commands.md, reference/cli.md, reference/compatibility.md
source "$(dirname "$0")/observe.sh"
use_namespace exec

deployment box 'echo served >/tmp/index.html; exec httpd -f -p 8000 -h /tmp' | windlass apply -f - --wait >&2
pod=$(windlass get pods -l app=box -o 'jsonpath={.items[0].metadata.name}')
head -c 3000000 /dev/urandom >dump.bin

exits 0 'windlass exec deployment/box -- true'
exits 42 'windlass exec "$pod" -- sh -c "exit 42"'
shows 'windlass exec "$pod" -- sh -c "kill -9 \$\$"; echo $?'
shows 'windlass exec "$pod" -- no-such-program >/dev/null; echo $?'
exits 1 'windlass exec absent -- true'
prints 'out/err' 'windlass exec "$pod" -- sh -c "echo out; echo err >&2" >out 2>err && echo "$(<out)/$(<err)"'
prints '[a b][][-n][$HOME]' 'windlass exec "$pod" -- printf "[%s]" "a b" "" -n \$HOME'

exits 0 'windlass exec -i "$pod" -- sh -c "cat >/tmp/dump.bin" <dump.bin'
exits 0 'windlass exec "$pod" -- cat /tmp/dump.bin | cmp - dump.bin'
exits 0 'cat dump.bin | windlass exec -i "$pod" -- gzip | gunzip | cmp - dump.bin'
prints 3000000 'windlass exec "$pod" -- cat /tmp/dump.bin | { sleep 3; wc -c; }'
prints 0 'windlass exec -i "$pod" -- wc -c </dev/null'
prints 0 'echo unread | windlass exec "$pod" -- wc -c'
prints $'a\nb' 'printf "a\nb\n" | while read -r item; do windlass exec "$pod" -- echo "$item"; done'
exits 7 'printf "echo one\nexit 7\n" | windlass exec -i "$pod" -- sh'
shows 'echo piped | windlass exec -it "$pod" -- cat | cat -v'

# One side leaves early. What matters to `set -o pipefail` is the status of each side.
shows 'timeout 60 windlass exec "$pod" -- seq 1000000 2>errors.txt | head -1; echo "${PIPESTATUS[*]}"; cat errors.txt'
shows 'timeout 60 windlass exec "$pod" -- yes | grep -q y; echo "${PIPESTATUS[*]}"'
shows 'yes | timeout 60 windlass exec -i "$pod" -- head -1; echo "${PIPESTATUS[*]}"'

mkdir -p tree/sub
cp dump.bin tree/sub
echo text >'tree/a file'
exits 0 'tar -c tree | windlass exec -i "$pod" -- tar -x -C /tmp'
exits 0 'kubectl cp "$pod:/tmp/tree" back && diff -r tree back'
exits 0 'kubectl cp dump.bin "$pod:/tmp/copy.bin" && kubectl exec "$pod" -- cmp /tmp/copy.bin /tmp/dump.bin'

windlass port-forward deployment/box 18080:8000 >&2 &
forwarder=$!
prints served 'curl -s --retry 60 --retry-delay 1 --retry-all-errors http://127.0.0.1:18080/'
exits 0 'curl -s http://127.0.0.1:18080/dump.bin | cmp - dump.bin'
kill "$forwarder"
windlass delete deployment/box >&2
