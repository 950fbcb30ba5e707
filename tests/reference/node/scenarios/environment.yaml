# What a container's process starts with: command line, variables, names and resolver.
.objects: &objects
  ConfigMap/config: {data: {A: from-config, with.dot: dot, 1st: digit, REFERENCE: $(A), LINES: "one\ntwo"}, binaryData: {BINARY: YmluYXJ5}}
  Secret/secret: {stringData: {A: from-secret, EMPTY: ""}}
.sorted: &sorted {script: "tr '\\0' '\\n' </proc/1/environ | sort"}

default:
  main: *sorted
  variants:
    busybox: {}
    configured: {main: {image: "localhost/configured:1", env: [{name: REPLACED, value: pod}]}}
    bare: {main: {image: "localhost/bare:1"}}
    unknown-user: {main: {securityContext: {runAsUser: 4321}}}
    terminal: {main: {script: echo $TERM, tty: true}}
    replaced: {main: {env: [{name: HOME, value: /tmp}, {name: HOSTNAME, value: other}, {name: PATH, value: "/bin:/x"}, {name: KUBERNETES_PORT, value: own}]}}
    unusual-values: {main: {env: [{name: EQUALS, value: "a=b"}, {name: SPACES, value: " a\tb "}, {name: a.b-c, value: é}]}}
    empty-home: {main: {env: [name: HOME]}}

command:
  main: {image: "localhost/configured:1"}
  variants:
    from-image: {}
    args: {main: {args: [own, $(FROM_IMAGE), ""]}}
    command: {main: {command: [echo, command]}}
    empty-lists: {main: {command: [], args: []}}
    both: {main: {command: [echo, command], args: [own]}}
    relative: {main: {command: [./echo, relative], workingDir: /bin}}
    own-path: {main: {command: [echo], env: [{name: PATH, value: /nowhere}]}, steps: [status: ended]}

working-dir:
  main: {script: pwd; stat -c '%A %u:%g' .}
  variants:
    default: {}
    from-image: {main: {image: "localhost/configured:1"}}
    created: {main: {workingDir: /new/folder, securityContext: {runAsUser: 1000}}}
    in-volume: {main: {workingDir: /work/new}}
    read-only-root: {main: {workingDir: /new, securityContext: {readOnlyRootFilesystem: true}}}
    closed-to-user: {main: {script: pwd; try 'ls .', workingDir: /home/app, securityContext: {runAsUser: 4321, runAsGroup: 4321}}}

expansion:
  objects: *objects
  variants:
    arguments:
      main:
        env: [{name: A, value: a}, {name: EMPTY}, {name: NESTED, value: $$(A)}]
        command: [printf, '%s\n', $(A), $$(A), $$$(A), $$$$(A), $(A)$(A), $(MISSING), $(EMPTY), $(NESTED), $A, "${A}", $, $$, $(), $(A, $(A$$,
                  $($(A)), $(A)), $$(, $( $$, $($$), é$(A)é, $(HOSTNAME), $(PATH), $(KUBERNETES_SERVICE_PORT)]
    before-non-ascii: {main: {command: [echo, $é]}, steps: [status: ended | main.CreateContainerError, logs: {}]}
    variables:
      main:
        <<: *sorted
        envFrom: [configMapRef: {name: config}]
        env:
          - {name: EARLY, value: $(LATE) $(A)}
          - {name: LATE, value: late}
          - {name: A, value: $(A)-again}
          - {name: TWICE, value: one}
          - {name: TWICE, value: $(TWICE) two}
          - {name: UNEXPANDED, valueFrom: {configMapKeyRef: {name: config, key: REFERENCE}}}
          - {name: SERVICE, value: $(KUBERNETES_SERVICE_PORT)}
          - {name: with space, value: relaxed}

sources:
  objects: *objects
  main: *sorted
  variants:
    last-wins: {main: {envFrom: [configMapRef: {name: config}, secretRef: {name: secret}]}}
    prefix: {main: {envFrom: [{prefix: P_, configMapRef: {name: config}}]}}
    optional:
      main:
        envFrom: [configMapRef: {name: missing, optional: true}, secretRef: {name: secret}]
        env:
          - {name: A, valueFrom: {secretKeyRef: {name: secret, key: missing, optional: true}}}
          - {name: B, valueFrom: {configMapKeyRef: {name: missing, key: A, optional: true}}}
          - {name: C, valueFrom: {secretKeyRef: {name: secret, key: EMPTY}}}
    missing-key:
      main: {env: [{name: A, valueFrom: {configMapKeyRef: {name: config, key: BINARY}}}]}
      steps: [status: main.CreateContainerConfigError]
    created-later:
      main: {envFrom: [secretRef: {name: later}]}
      steps: [status: main.CreateContainerConfigError, create: {Secret/later: {stringData: {A: later}}}, status: ended, logs: {}]
    null-byte:
      objects: {Secret/binary: {data: {A: YQBi}}}
      main: {envFrom: [secretRef: {name: binary}]}
      steps: [status: ended | main.CreateContainerError | main.CreateContainerConfigError]
    read-again-at-restart:
      spec: {restartPolicy: OnFailure}
      main: {script: 'echo $A; await go; [ $(attempt) = 2 ]', envFrom: [secretRef: {name: secret}]}
      steps: [wait: Ready, patch: {secrets/secret: {stringData: {A: changed}}}, touch: go, wait: ended, logs: {}]
      unstable: [BackOff]

downward:
  metadata: {annotations: {example.com/note: a "note"}}
  main: *sorted
  variants:
    fields:
      main:
        env:
          - {name: NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
          - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
          - {name: UID, valueFrom: {fieldRef: {fieldPath: metadata.uid}}}
          - {name: LABEL, valueFrom: {fieldRef: {fieldPath: "metadata.labels['app']"}}}
          - {name: NO_LABEL, valueFrom: {fieldRef: {fieldPath: "metadata.labels['missing']"}}}
          - {name: NOTE, valueFrom: {fieldRef: {fieldPath: "metadata.annotations['example.com/note']"}}}
          - {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
          - {name: ACCOUNT, valueFrom: {fieldRef: {fieldPath: spec.serviceAccountName}}}
          - {name: HOST_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
          - {name: HOST_IPS, valueFrom: {fieldRef: {fieldPath: status.hostIPs}}}
          - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
          - {name: POD_IPS, valueFrom: {fieldRef: {fieldPath: status.podIPs}}}
    resources:
      init: {setup: {script: exit 0, resources: {requests: {cpu: 7m}}}}
      main:
        resources: {requests: {cpu: 10m, memory: 10M}, limits: {cpu: 1250m, memory: 100M}}
        env:
          - {name: CPU, valueFrom: {resourceFieldRef: {resource: limits.cpu}}}
          - {name: MILLI, valueFrom: {resourceFieldRef: {resource: requests.cpu, divisor: 1m}}}
          - {name: MEMORY, valueFrom: {resourceFieldRef: {resource: limits.memory, divisor: 1Mi}}}
          - {name: BYTES, valueFrom: {resourceFieldRef: {resource: requests.memory}}}
          - {name: STORAGE, valueFrom: {resourceFieldRef: {resource: requests.ephemeral-storage}}}
          - {name: OTHER, valueFrom: {resourceFieldRef: {resource: requests.cpu, divisor: 1m, containerName: setup}}}
    unknown-container:
      main: {env: [{name: CPU, valueFrom: {resourceFieldRef: {resource: limits.cpu, containerName: missing}}}]}
      steps: [status: main.CreateContainerConfigError]

service-links:
  each: {enabled: [true, false]}
  objects:
    Service/my-web: {spec: {ports: [{name: first-port, port: 80}, {name: dns, port: 53, protocol: UDP}]}}
    Service/headless: {spec: {clusterIP: None, ports: [port: 80]}}
  spec: {enableServiceLinks: <enabled>}
  init: {setup: until lookup A my-web.$(cut -d' ' -f2 /etc/resolv.conf | head -1). | grep -q Address; do sleep 1; done}
  main: *sorted

hostname:
  main: hostname; echo $HOSTNAME; cat /etc/hostname /etc/hosts
  variants:
    default: {}
    own: {spec: {hostname: own}}
    subdomain: {spec: {hostname: own, subdomain: sub}}
    fqdn: {spec: {subdomain: sub, setHostnameAsFQDN: true}}
    fqdn-without-subdomain: {spec: {setHostnameAsFQDN: true}}
    fqdn-too-long:
      spec: {subdomain: a-subdomain-that-makes-the-name-too-long, setHostnameAsFQDN: true}
      steps: [event: FailedCreatePodSandBox, status: main.ContainerCreating]
    aliases: {spec: {hostAliases: [{ip: 192.0.2.1, hostnames: [one, two]}, {ip: "2001:db8::1", hostnames: [six]}, {ip: 192.0.2.2}]}}
    host-network:
      spec: {hostNetwork: true, hostname: own, hostAliases: [{ip: 192.0.2.1, hostnames: [one]}]}
      main: head -1 /etc/hosts; tail -2 /etc/hosts; [ $(hostname) != own ] && [ $(hostname) = $HOSTNAME ] && [ $(cat /etc/hostname) = $HOSTNAME ]
    own-files:
      objects: {ConfigMap/files: {data: {file: "own\n"}}}
      spec: {volumes: {files: {configMap: {name: files}}}}
      main:
        script: cat /etc/hosts /etc/hostname /etc/resolv.conf
        mounts: {/etc/hosts: &file {name: files, subPath: file}, /etc/hostname: *file, /etc/resolv.conf: *file}
    shared-by-containers:
      init: {setup: for name in hosts hostname resolv.conf; do echo "# added" >>/etc/$name; done}
      main: grep -c added /etc/hosts /etc/hostname /etc/resolv.conf; true

# kubelet writes the options in any order.
resolv-conf:
  main: grep -v options /etc/resolv.conf; grep options /etc/resolv.conf | tr ' ' '\n' | sort
  variants:
    policy:
      each: {policy: [ClusterFirst, ClusterFirstWithHostNet, Default], hostNetwork: [false, true]}
      spec: {dnsPolicy: <policy>, hostNetwork: <hostNetwork>}
    merged:
      each: {policy: [ClusterFirst, Default, None]}
      spec:
        dnsPolicy: <policy>
        dnsConfig:
          nameservers: [192.0.2.53, 192.0.2.54, 192.0.2.55]
          searches: [own.test, node.test, dotted.test.]
          options: [{name: ndots, value: "2"}, {name: edns0}, {name: empty, value: ""}]
    only-nameserver: {spec: {dnsPolicy: None, dnsConfig: {nameservers: [192.0.2.54]}}}
