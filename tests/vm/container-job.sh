#!/usr/bin/env bash
# The cluster in a container, started as docs/start/laptops.md says. This machine is the laptop.
source tests/vm/job.sh
export KUBECONFIG=~/windlass.kubeconfig
manual=docs/start/laptops.md

documented_run=$(sed -n '/^docker run/,/^```/{/^```/!p}' $manual)
documented_wait=$(sed -n 's/^\$ \(.*host-kubeconfig.*\)/\1/p' $manual)

inside() { docker exec windlass "$@"; }
responds() { eventually eval "curl -sfm 10 ${*:2} | grep '$1'"; }
starts() { curl -sfm 10 http://127.0.0.1:8080/ | wc -l; }
has_started() { eventually eval "[ \$(starts) = $1 ]"; }
in_pod() { kubectl exec deployment/hello -- sh -c "$1"; }
fails_with() { ! docker run --rm "${@:2}" >/tmp/error 2>&1 && grep -- "$1" /tmp/error; }

use_built_images() { systemctl stop docker.socket docker && mount /dev/vdb /var/lib/docker && systemctl start docker; }

needs_privileges() { fails_with 'docker run --privileged' windlass; }

rejects_the_hosts_namespaces() {
    fails_with 'cgroupns private' --privileged --cgroupns host windlass &&
        fails_with 'bridge network' --privileged --network host windlass
}

starts_and_serves() {
    local began=$SECONDS
    eval "$documented_run" && eval "$documented_wait" || return
    echo "TIME ready after $((SECONDS - began)) s"
    inside windlass hello && kubectl apply -f tests/vm/published.yaml && responds Hello http://127.0.0.1:30080/ || return
    echo "TIME serving after $((SECONDS - began)) s"
    in_pod 'busybox wget -qO- http://hello-lb:8000/' | grep Hello
}

load_balancer_and_ingress() {
    responds Hello http://127.0.0.1:8000/ && responds Hello -H Host:hello.example http://127.0.0.1/ &&
        responds Hello -k -H Host:secure.example https://127.0.0.1/
}

ports_stay_on_the_laptop() { ! lan curl -ksm 5 https://192.0.2.10:6443/livez && ! lan curl -sm 5 http://192.0.2.10:8000/; }

compose_project() {
    mkdir -p /tmp/notes && sed -n '/^name: notes/,/^```/{/^```/!p}' $manual >/tmp/notes/compose.yaml &&
        (cd /tmp/notes && windlass compose up -d --wait) && responds 'Hello, laptop' http://127.0.0.1:8080/hello
}

pushed_image() {
    import_busybox && windlass images push busybox:local pushed:1 &&
        kubectl run pushed --image windlass.internal/default/pushed:1 --restart Never -- sh -c 'echo from the laptop' &&
        eventually eval "windlass logs pushed | grep 'from the laptop'"
}

limits() {
    windlass apply -f tests/vm/sized.yaml --wait &&
        kubectl exec sized -- cat /sys/fs/cgroup/memory.max | grep -x 67108864 && kubectl delete pod sized &&
        oom_kill && eventually kubectl top node
}

user_namespace() {
    windlass apply -f tests/vm/confined.yaml --wait && [ "$(stat -c %u "/proc/$(pgrep -xf 'sleep 86398')")" -gt 65535 ] &&
        kubectl delete pod confined hog pushed
}

volume_is_not_shared() { fails_with 'another container' --privileged --volume windlass:/var/lib/windlass windlass; }

stops_cleanly() {
    local began=$SECONDS
    docker stop windlass && echo "TIME stopped after $((SECONDS - began)) s" &&
        [ "$(docker inspect --format '{{.State.ExitCode}}' windlass)" = 0 ] && docker logs windlass 2>&1 | grep -x 'Windlass is down'
}

# The kubeconfig of the first start is used from here on.
starts_again() {
    docker start windlass && inside host-kubeconfig >/dev/null && has_started 2 && kubectl get nodes
}

doctor() { inside windlass doctor; }

# A killed container is replaced by one with a newer Windlass, another address and host name, and Docker's own name server.
replaced_and_upgraded() {
    local replacement=${documented_run/--detach/--detach --network other}
    docker run --name newer --entrypoint sh windlass -c \
        "sed -i '/^__version__/s/\".*\"/\"99.0.0\"/' /opt/windlass/lib/*/site-packages/windlass/version.py" &&
        docker commit --change "ENTRYPOINT $(docker image inspect --format '{{json .Config.Entrypoint}}' windlass)" --change 'CMD []' \
            newer windlass:latest &&
        docker rm --force windlass && docker network create other && eval "$replacement" && inside host-kubeconfig >/dev/null &&
        has_started 3 && load_balancer_and_ingress &&
        [ "$(kubectl get nodes -o name)" = node/windlass ] && field node/windlass .status.nodeInfo.kubeletVersion | grep 99.0.0
}

pods_use_dockers_name_server() {
    inside grep 127.0.0.11 /etc/resolv.conf &&
        docker run --detach --name neighbour --network other busybox:local sh -c 'echo next door >/index.html; httpd -f -h /' &&
        eventually eval "in_pod 'busybox wget -qO- http://neighbour/' | grep 'next door'" &&
        in_pod 'busybox wget -qO- http://192.0.2.1/' | grep outside
}

loopback_port_is_for_the_laptop_only() {
    sed -i 's/"8080:80"/"127.0.0.1:8080:80"/' /tmp/notes/compose.yaml && (cd /tmp/notes && windlass compose up -d --wait) &&
        responds 'Hello, laptop' http://127.0.0.1:8080/hello &&
        docker exec neighbour busybox wget -qO- http://windlass:8000/ &&
        eventually eval '! docker exec neighbour busybox wget -qO- http://windlass:8080/hello' &&
        responds 'Hello, laptop' http://127.0.0.1:8080/hello
}

show_logs() {
    docker logs windlass
    kubectl get pods,services,events -A -o wide
    tail -n 30 /var/lib/docker/volumes/windlass/_data/logs/*.log
}

create_lan
use_built_images
check needs_privileges
check rejects_the_hosts_namespaces
check starts_and_serves
kubectl get nodes || { show_logs; exit 1; }
check load_balancer_and_ingress
check ports_stay_on_the_laptop
check compose_project
check pushed_image
check limits
check user_namespace
check volume_is_not_shared
check stops_cleanly
check starts_again
check doctor
check replaced_and_upgraded
check pods_use_dockers_name_server
check loopback_port_is_for_the_laptop_only
[ -z "${failed:-}" ] || show_logs
echo "FINISHED after $SECONDS s"
