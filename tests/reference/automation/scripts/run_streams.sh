# A data pipeline uses `windlass run` as a filter, and gets its files and exit codes.
# Manual: python/run.md, python/limits.md
source "$(dirname "$0")/observe.sh"
use_namespace run-streams
run() { timeout 180 windlass run --image busybox:local "$@"; }

head -c 2000000 /dev/urandom >"$HOME/rows.bin"
exits 0 'cat "$HOME/rows.bin" | run cat | cmp - "$HOME/rows.bin"'
exits 3 'run -q sh -c "printf out; printf err >&2; exit 3" >"$HOME/out" 2>"$HOME/err"'
prints out 'cat "$HOME/out"'
shows 'sed -E "s/sh-[a-z0-9]{5}/NAME/g" "$HOME/err"'
exits 127 'run no-such-program'
exits 137 'run sh -c "kill -9 \$\$"'
exits 2 'run --no-such-option true'

windlass create secret generic tokens --from-literal TOKEN=hidden >&2
prints '1000 /work set passed hidden .' \
  'MINE=passed OTHER=no run -e A=set -e MINE --secret tokens sh -c "echo \$(id -u) \$PWD \$A \$MINE \$TOKEN \$OTHER."'
prints $'a\nb' 'printf "a\nb\n" | while read -r item; do run echo "$item"; done'
prints $'y\n141 0' 'run yes | head -1; echo "${PIPESTATUS[*]}"'
prints Cancelled 'windlass runs | tail -1 | awk "{print \$2}"'
prints $'y\n141 0' 'run -q sh -c "while echo y; do sleep 0.2; done" 2>&1 | grep -m1 -x y; echo "${PIPESTATUS[*]}"'
shows 'windlass runs | tail -1 | awk "{print \$2}"'
windlass runs | awk '$2 == "Running" {print $1}' | xargs -r windlass runs cancel >&2

echo input >given.txt
echo old >obsolete.txt
cat >job.sh <<'SCRIPT'
#!/bin/sh
echo epoch >>checkpoints/log.txt
tr a-z A-Z <given.txt >result.txt
rm -f obsolete.txt
exit "$1"
SCRIPT
chmod +x job.sh
exits 4 'run --include . --output checkpoints ./job.sh 4'
prints $'epoch\nINPUT' 'cat checkpoints/log.txt result.txt'
exits 0 'run --include . --output checkpoints ./job.sh 0'
prints $'epoch\nepoch' 'cat checkpoints/log.txt'
prints $'./checkpoints/log.txt\n./given.txt\n./job.sh\n./result.txt' 'find . -type f | sort'
shows 'run --dry-run true | grep ^kind: | sort'
