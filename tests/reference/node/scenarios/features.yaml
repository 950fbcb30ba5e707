# Fields that not every runtime supports, and others that are new in Kubernetes 1.33 and 1.34.

user-namespace:
  needs: [userNamespaces]
  spec: {hostUsers: false}
  variants:
    root: {main: "privileges; awk '{print $1, ($2 >= 65536), $3}' /proc/self/uid_map /proc/self/gid_map"}
    user:
      spec: {securityContext: {runAsUser: 1000, runAsGroup: 5, fsGroup: 9}}
      main: privileges; echo out >/dev/stdout; touch /work/new; modes /work
    image: {main: "modes /home /data /etc/passwd /etc/hosts /dev/termination-log; stat -c '%A %u:%g' / /dev; touch /new /data/new; note written"}
    volumes:
      objects: {ConfigMap/config: {data: {key: value}}, Secret/secret: {stringData: {key: secret}}}
      spec:
        volumes: {config: {configMap: {name: config}}, secret: {secret: {secretName: secret, defaultMode: 256}}, memory: {emptyDir: {medium: Memory}}}
      main:
        script: cat /config/key /secret/key /single; touch /memory/new /work/new; chown 7:8 /work/new; modes /secret/ /memory /work
        mounts: {/config: config, /secret: secret, /memory: memory, /single: {name: config, subPath: key}}
    capabilities:
      main:
        securityContext: {capabilities: {add: [NET_ADMIN, SYS_ADMIN, MKNOD]}}
        script: >
          try 'ip link set eth0 mtu 1400'; try 'hostname other'; try 'mount -t tmpfs none /tmp'; try 'mknod /work/disk b 8 0';
          try 'chown 70000 /work'; try 'httpd -p 80'
    unmasked-proc:
      main: {securityContext: {procMount: Unmasked}, script: "mounts '^/proc/'; try 'cat /proc/kcore | head -c 1 | grep -q .'"}
    shared-processes:
      spec: {shareProcessNamespace: true}
      containers: {other: readlink /proc/self/ns/user >/work/other; touch /dev/shm/shared /work/done; await compared}
      main: await done; readlink /proc/self/ns/user | cmp - /work/other; ls /dev/shm; try '[ $$$$ != 1 ]'; touch /work/compared
    sysctls:
      spec: {securityContext: {sysctls: [{name: kernel.shm_rmid_forced, value: "1"}, {name: net.ipv4.tcp_syncookies, value: "0"}]}}
      main: cat /proc/sys/kernel/shm_rmid_forced /proc/sys/net/ipv4/tcp_syncookies; hostname
    exec:
      main: {script: idle, securityContext: {runAsUser: 1000}}
      steps:
        - wait: Ready
        - exec: privileges; echo out >/dev/stdout
        - exec: {command: [sh, -c, "stat -c %u:%g $(tty)"], tty: true, stdin: ""}
        - debug: {script: id; pidof sleep | wc -w, targetContainerName: main}
        - status: debug.terminated
        - logs: {container: debug}
    network:
      objects: {Service/web: {spec: {selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}}}
      peers: {web: {spec: {hostUsers: false}, main: {script: serve; idle, readinessProbe: {httpGet: {port: 8080}, periodSeconds: 1}}}}
      main: idle
      steps: [wait: Ready web/Ready, eventually: fetch web]

recursive-read-only:
  needs: [recursiveReadOnlyMounts]
  each: {mode: [Enabled, IfPossible]}
  spec: {volumes: {devices: {hostPath: {path: /dev}}}}
  main:
    script: mounts '^/devices(/shm)?$' | cut -d, -f1 | uniq
    mounts: {/devices: {name: devices, readOnly: true, recursiveReadOnly: <mode>}}

groups-policy:
  needs: [supplementalGroupsPolicy]
  each: {policy: [Merge, Strict]}
  spec: {securityContext: {runAsUser: 1000, supplementalGroups: [7], supplementalGroupsPolicy: <policy>}}
  main: id

reported-user:
  needs: [supplementalGroupsPolicy]
  each: {image: [busybox, configured, numeric, grouped]}
  main: {image: "localhost/<image>:1", script: id}

zero-sleep:
  main: {script: idle, lifecycle: {postStart: {sleep: {seconds: 0}}, preStop: {sleep: {seconds: 0}}}}
  steps: [printed: up, status: Ready, delete: {}, wait: gone]

relaxed-names:
  spec: {dnsPolicy: None, dnsConfig: {nameservers: [192.0.2.1], searches: [_sip.example.test, .]}}
  main: {command: [env, sh, -c, "cat /etc/resolv.conf; tr '\\0' '\\n' </proc/1/environ | grep 1st"], env: [{name: "1st name!", value: x}]}
