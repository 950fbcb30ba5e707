# The functions that a scenario's steps can call on the host.

# show SERVICE...: print the services' logs.
show() { (cd out && grep -sH '' "$@") || true; }

# await SERVICE LINE [COUNT]: wait until a service has logged a line, or has logged it that often.
await() { until [ "$(grep -scx "$2" "out/$1")" -ge "${3:-1}" ] 2>/dev/null; do sleep 0.3; done; }

# get ADDRESS: print a page, or that nothing serves it.
get() { curl --silent --fail --max-time 3 "http://$1" || echo unreachable; }

# pick KEY...: print these keys of each JSON object in the input, which has one on each line, or a list.
pick() {
    "$PYTHON" -IS -c '
import json, sys
text = sys.stdin.read()
rows = json.loads(text) if text.startswith("[") else map(json.loads, text.splitlines())
print(*sorted(" ".join(str(row.get(key)) for key in sys.argv[1:]) for row in rows), sep="\n")' "$@"
}

# volume NAME: create the project's volume as Docker Compose does.
volume() {
    docker volume create --label "com.docker.compose.project=$PROJECT" --label "com.docker.compose.volume=$1" \
        --label com.docker.compose.version=2.29.2 "${2:-${PROJECT}_$1}"
}

# in_volume NAME: print the directory of a Docker volume.
in_volume() { docker volume inspect --format '{{.Mountpoint}}' "$1"; }

# container SERVICE ARGUMENTS...: run a service's container with the name and the labels that Docker Compose gives it.
container() {
    service=$1 label=--label=com.docker.compose
    shift
    docker run --network none --name "$PROJECT-$service-1" "$label.project=$PROJECT" "$label.service=$service" \
        "$label.project.working_dir=$PWD" "$label.project.config_files=$PWD/compose.yaml" "$label.container-number=1" \
        "$label.oneoff=False" "$label.config-hash=0" "$label.version=2.29.2" "$@"
}

# on_volume NAME[:ro] COMMAND...: run a plain container that has a Docker volume at /v, as a backup script does.
on_volume() {
    mount=${1%:ro}:/v${1#"${1%:ro}"}
    shift
    docker run --rm --network host --volume "$mount" "$BUSYBOX" "$@"
}

# twice COMMAND...: run a command twice at once. Two runs of Docker Compose would collide, so they take turns.
twice() {
    "$@" &
    [ "$SIDE" != compose ] || wait $! || return
    "$@" || { wait; return 1; }
    [ "$SIDE" = compose ] || wait $!
}

# prune_volumes: remove the project's unused volumes. Before version 23, Docker does that without `--all`, and rejects it.
prune_volumes() {
    set -- volume prune --force --filter "label=com.docker.compose.project=$PROJECT"
    docker "$@" --all 2>/dev/null || docker "$@"
}
