# Users, capabilities, limits, and what a container sees of the kernel.

user:
  main: {script: id; echo $HOME}
  variants:
    default: {}
    from-image:
      each: {image: [configured, numeric, grouped]}
      main: {image: "localhost/<image>:1"}
    known: {main: {securityContext: {runAsUser: 1000}}}
    unknown: {main: {securityContext: {runAsUser: 4321}}}
    with-group: {main: {securityContext: {runAsUser: 1000, runAsGroup: 5}}}
    only-group:
      each: {image: [busybox, configured]}
      main: {image: "localhost/<image>:1", securityContext: {runAsGroup: 5}}
    large: {main: {securityContext: {runAsUser: 2147483647, runAsGroup: 2147483647}}}
    without-passwd: {main: {image: "localhost/bare:1", securityContext: {runAsUser: 1000, runAsGroup: 5}}}
    mounted-passwd:
      objects: {ConfigMap/users: {data: {passwd: "own:x:4321:77::/own:/bin/sh\n"}}}
      spec: {volumes: {users: {configMap: {name: users}}}}
      main: {securityContext: {runAsUser: 4321}, mounts: {/etc/passwd: {name: users, subPath: passwd}}}
    replaces-image: {main: {image: "localhost/grouped:1", securityContext: {runAsUser: 0}}}
    container-wins: {spec: {securityContext: {runAsUser: 1, runAsGroup: 2}}, main: {securityContext: {runAsUser: 3}}}
    supplemental: {spec: {securityContext: {runAsUser: 1000, supplementalGroups: [7, 8], fsGroup: 9}}}
    supplemental-with-group: {spec: {securityContext: {runAsUser: 1000, runAsGroup: 5, supplementalGroups: [7]}}}

non-root:
  spec: {securityContext: {runAsNonRoot: true}}
  main: {script: id -u}
  steps: [status: ended | main.CreateContainerConfigError]
  variants:
    image: {each: {image: [busybox, configured, numeric]}, main: {image: "localhost/<image>:1"}}
    root: {main: {image: "localhost/numeric:1", securityContext: {runAsUser: 0}}}
    container-wins: {main: {securityContext: {runAsNonRoot: false}}}

capabilities:
  main: {script: privileges}
  variants:
    default: {}
    add: {main: {securityContext: {capabilities: {add: [NET_ADMIN]}}}}
    drop: {main: {securityContext: {capabilities: {drop: [CHOWN, net_raw]}}}}
    drop-all: {main: {securityContext: {capabilities: {drop: [ALL], add: [NET_BIND_SERVICE]}}}}
    add-and-drop: {main: {securityContext: {capabilities: {add: [NET_ADMIN, CHOWN], drop: [NET_ADMIN, CHOWN]}}}}
    add-and-drop-all: {main: {securityContext: {capabilities: {add: [ALL], drop: [ALL]}}}}
    prefixed: {main: {securityContext: {capabilities: {add: [CAP_NET_ADMIN], drop: [CAP_CHOWN]}}}}
    unknown: {main: {securityContext: {capabilities: {add: [NONSENSE], drop: [RUBBISH]}}}}
    non-root: {main: {securityContext: {runAsUser: 1000, capabilities: {add: [NET_ADMIN]}}}}
    no-escalation: {main: {securityContext: {allowPrivilegeEscalation: false}}}

seccomp:
  main: {script: privileges; try 'unshare -U true'}
  variants:
    pod: {each: {type: [RuntimeDefault, Unconfined]}, spec: {securityContext: {seccompProfile: {type: <type>}}}}
    container-wins:
      spec: {securityContext: {seccompProfile: {type: RuntimeDefault}}}
      main: {securityContext: {seccompProfile: {type: Unconfined}}}
    missing-profile:
      main: {securityContext: {seccompProfile: {type: Localhost, localhostProfile: missing.json}}}
      steps: [status: main.CreateContainerError | main.CreateContainerConfigError | ended]

writable:
  each: {readOnly: [false, true], user: [0, 1000]}
  main:
    securityContext: {readOnlyRootFilesystem: <readOnly>, runAsUser: <user>}
    script: >
      for path in /new /tmp/new /work/new /dev/new /dev/shm/new /dev/termination-log /dev/stdout /dev/null
      /etc/hosts /etc/hostname /etc/resolv.conf; do try ": >>$path"; done

stdio:
  each: {user: [0, 1000]}
  main: {script: 'echo out >/dev/stdout; echo fd >/proc/1/fd/1; cat; cat /dev/stdin; ls /proc/1/fd', securityContext: {runAsUser: <user>}}

low-port:
  main: {script: "try 'httpd -p 80'; cd /proc/sys/net/ipv4; cat ip_unprivileged_port_start ping_group_range", securityContext: {runAsUser: 1000}}

sysctls:
  spec:
    securityContext:
      sysctls: [{name: net.ipv4.ip_local_port_range, value: 2000 3000}, {name: net/ipv4/ip_unprivileged_port_start, value: "500"}]
  main: cd /proc/sys/net/ipv4; cat ip_local_port_range ip_unprivileged_port_start

other-sysctls:
  main: cat /proc/sys/kernel/shm_rmid_forced /proc/sys/net/ipv4/tcp_syncookies
  variants:
    ipc: {spec: {securityContext: {sysctls: [{name: kernel.shm_rmid_forced, value: "1"}, {name: net.ipv4.tcp_syncookies, value: "0"}]}}}
    invalid-value:
      spec: {securityContext: {sysctls: [{name: net.ipv4.tcp_syncookies, value: nonsense}]}}
      steps: [event: FailedCreatePodSandBox, status: main.ContainerCreating]

kernel:
  variants:
    devices: {main: modes /dev/* | grep -v termination-log; readlink /dev/fd; readlink /dev/ptmx}
    mounts: {main: "mounts '^/(dev|etc|proc$|sys$|work|$)'; df -k /dev/shm | awk '{print $2}'"}
    masked: {main: "mounts '^/(proc/|sys/firmware)' | cut -d, -f1; try 'cd /sys/fs/cgroup; cd pids; mkdir new'"}
    node-files: {main: modes /etc/hosts /etc/hostname /etc/resolv.conf /dev/termination-log; stat -c '%A %u:%g' /}
    process: {main: "echo $$$$ $PPID; umask; exec grep -E '^(Sig(Blk|Ign)|NS(pgid|sid))' /proc/self/status"}
    signals: {main: {command: [grep, -E, "^Sig(Blk|Ign)", /proc/self/status]}}
    rlimits: {main: echo nofile=$(ulimit -Hn); ulimit -s}
    interfaces: {main: "ls /sys/class/net | grep -E 'lo|eth'; cat /sys/class/net/eth0/mtu; ip route | grep -c default"}
    image-volume: {main: {image: "localhost/configured:1", script: modes /data; cat /data/seed; try 'touch /data/new', securityContext: {readOnlyRootFilesystem: true}}}

namespaces:
  each: {shared: [false, true]}
  spec: {shareProcessNamespace: <shared>}
  containers: {other: 'for kind in ipc mnt net pid uts; do readlink /proc/self/ns/$kind; done >/work/other; touch /dev/shm/shared /work/done; await compared'}
  main: >
    await done; for kind in ipc mnt net pid uts; do grep -qF $(readlink /proc/self/ns/$kind) /work/other && echo $kind; done;
    ls /dev/shm; touch /work/compared

host-namespaces:
  each: {pid: [false, true], ipc: [false, true]}
  spec: {hostPID: <pid>, hostIPC: <ipc>}
  main: try '[ $PPID != 0 ]'; mounts '^/dev/(shm|mqueue)' | cut -d, -f1

other-modules:
  main: {script: privileges}
  variants:
    apparmor: {each: {type: [Unconfined, RuntimeDefault]}, main: {securityContext: {appArmorProfile: {type: <type>}}}, steps: [status: ended]}
    selinux: {spec: {securityContext: {seLinuxOptions: {level: "s0:c1,c2"}}}}

limits:
  main: {script: limits; cat /proc/self/oom_score_adj}
  variants:
    best-effort: {}
    burstable: {main: {script: limits, resources: {requests: {cpu: 50m}, limits: {cpu: 500m, memory: 64Mi}}}}
    only-cpu-request: {main: {resources: {requests: {cpu: 50m}}}}
    tiny-cpu: {main: {script: limits, resources: {limits: {cpu: 105m}, requests: {cpu: 1m}}}}
    more-cpu-than-the-node: {main: {script: limits, resources: {limits: {cpu: 500}, requests: {cpu: 1m}}}}
    zero: {main: {resources: {limits: {cpu: 0, memory: 0}}}}
    tiny-memory: {main: {script: limits, resources: {limits: {memory: 5Mi}}}}
