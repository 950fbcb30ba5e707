# What the shell scripts share. Each function runs a command line, and prints it with what it observed.
# A result that the manual rules out makes the script fail at its end, so that one run shows every difference.
set -euo pipefail
unexpected=0
trap '[ "$unexpected" = 0 ] || exit 1' EXIT

observe() {
  status=0
  output=$(eval "$1") || status=$?
  printf '$ %s\n  exit %s\n' "$1" "$status"
}

require() {
  if [ "$1" != "$2" ]; then
    printf '  UNEXPECTED: the manual leads to "%s"\n' "$1"
    unexpected=1
  fi
}

# exits CODE COMMAND: only the exit code counts.
exits() {
  observe "$2"
  require "$1" "$status"
}

# shows COMMAND: it must succeed. The manual does not fix its output, which the releases must still share.
shows() {
  exits 0 "$1"
  sed 's/^/  | /' <<<"$output"
}

# prints TEXT COMMAND: it must succeed with this output.
prints() {
  shows "$2"
  require "$1" "$output"
}

# eventually COMMAND: repeat it until it succeeds, for what the manual does not promise at once.
eventually() {
  local deadline=$((SECONDS + 120))
  until (eval "$1") >/dev/null 2>&1; do
    [ "$SECONDS" -lt "$deadline" ] || { echo "never succeeded: $1"; return 1; }
    sleep 1
  done
}

# use_namespace NAME: create it, and make it the default of a private kubeconfig, as a CI job does.
use_namespace() {
  windlass create namespace "$1" >&2
  kubectl config view --raw --flatten >"$HOME/kubeconfig"
  export KUBECONFIG=$HOME/kubeconfig
  kubectl config set-context --current --namespace "$1" >&2
}

# deployment NAME SHELL_COMMAND: print a manifest, whose last lines belong to the container.
deployment() {
  cat <<YAML
apiVersion: apps/v1
kind: Deployment
metadata: {name: $1}
spec:
  replicas: 1
  selector: {matchLabels: {app: $1}}
  template:
    metadata: {labels: {app: $1}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: main
          image: busybox:local
          command: [sh, -c, '$2']
YAML
}

# job NAME SHELL_COMMAND [IMAGE]: print a manifest.
job() {
  cat <<YAML
apiVersion: batch/v1
kind: Job
metadata: {name: $1}
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      containers: [{name: main, image: "${3:-busybox:local}", command: [sh, -c, '$2']}]
YAML
}
