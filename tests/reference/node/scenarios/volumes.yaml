# The files that a node projects into a pod, with their owners and modes.
.objects: &objects
  ConfigMap/config: {data: {one: "1\n", two: "2\n"}, binaryData: {binary: /wA=}}
  Secret/secret: {stringData: {password: "hidden\n"}}
.list: &list {script: "modes /volume; mounts ^/volume | cut -d, -f1; grep -rs '' /volume/* | sort", mounts: {/volume: volume}}

.sources: &sources
  empty-dir: {spec: {volumes: {volume: {emptyDir: {}}}}}
  memory: {spec: {volumes: {volume: {emptyDir: {medium: Memory}}}}}
  config-map: {spec: {volumes: {volume: {configMap: {name: config}}}}}
  items:
    spec: {volumes: {volume: {configMap: {name: config, defaultMode: 0400, items: [{key: one, path: a/b/one}, {key: two, path: two, mode: 0755}]}}}}
  secret: {spec: {volumes: {volume: {secret: {secretName: secret, defaultMode: 0600}}}}}
  optional: {spec: {volumes: {volume: {secret: {secretName: missing, optional: true}}}}}
  downward:
    metadata: {labels: {b: two}, annotations: {note: "a \"quoted\"\nlíne"}}
    spec:
      volumes:
        volume:
          downwardAPI:
            items:
              - {path: labels, fieldRef: {fieldPath: metadata.labels}}
              - {path: note, fieldRef: {fieldPath: "metadata.annotations['note']"}, mode: 0440}
              - {path: cpu, resourceFieldRef: {containerName: main, resource: requests.cpu}}
  projected:
    spec: {volumes: {volume: {projected: {sources: [configMap: {name: config}, secret: {name: secret, items: [{key: password, path: s/p}]}]}}}}

files: {objects: *objects, main: *list, variants: *sources}

fs-group: {objects: *objects, main: *list, variants: *sources, spec: {securityContext: {runAsUser: 1000, fsGroup: 2000}}}

token:
  spec: {automountServiceAccountToken: true}
  main: cd /var/run/secrets/kubernetes.io/serviceaccount; modes .; cat namespace
  variants:
    root: {}
    user: {spec: {securityContext: {runAsUser: 1000}}}
    fs-group: {spec: {securityContext: {runAsUser: 1000, fsGroup: 2000}}}
    different-users: {spec: {securityContext: {runAsUser: 1000}}, containers: {other: {script: exit 0, securityContext: {runAsUser: 1001}}}}
    projected:
      spec: {volumes: {token: {projected: {defaultMode: 0400, sources: [serviceAccountToken: {path: token, audience: own, expirationSeconds: 700}]}}}}
      main:
        script: modes /token; cut -d. -f2 /token/token | tr _- /+ | sed 's/$/==/' | base64 -d 2>/dev/null | grep -oE '"(aud|sub)":[^,}]*' | sort
        mounts: {/token: token}
    lifetime:
      main: >
        cut -d. -f2 /var/run/secrets/kubernetes.io/serviceaccount/token | tr _- /+ | sed 's/$/==/' | base64 -d 2>/dev/null >/tmp/claims;
        claim() { grep -oE "\"$1\": ?[0-9]+" /tmp/claims | grep -oE '[0-9]+'; }; expr $(claim exp) - $(claim iat)

sub-path:
  objects: *objects
  spec: {volumes: {config: {configMap: {name: config}}}}
  main: {script: modes /mounted /work; mounts ^/mounted | cut -d" " -f1}
  variants:
    file: {main: {mounts: {/mounted: {name: config, subPath: one}}}}
    missing-key: {main: {mounts: {/mounted: {name: config, subPath: missing}}}}
    created: {main: {mounts: {/mounted: {name: work, subPath: a/b}}}}
    fs-group: {spec: {securityContext: {fsGroup: 2000}}, main: {mounts: {/mounted: {name: work, subPath: a/b}}}}
    read-only: {main: {script: try 'touch /mounted/new', mounts: {/mounted: {name: work, subPath: a, readOnly: true}}}}
    file-over-directory: {main: {mounts: {/tmp: {name: config, subPath: one}}}}
    expression: {main: {env: [{name: PART, value: part}], mounts: {/mounted: {name: work, subPathExpr: $(PART)/x}}}}
    unknown-variable:
      main: {mounts: {/mounted: {name: work, subPathExpr: $(MISSING)}}}
      steps: &rejected [status: main.CreateContainerConfigError | ended]
    empty-variable: {main: {env: [name: EMPTY], mounts: {/mounted: {name: work, subPathExpr: a$(EMPTY)}}}, steps: *rejected}
    link-leaves-volume: {init: {setup: ln -s /nowhere /work/link}, main: {mounts: {/mounted: {name: work, subPath: link}}}, steps: *rejected}

mounts:
  spec: {volumes: {other: {emptyDir: {}}}}
  variants:
    read-only: {main: {script: try 'touch /other/new', mounts: {/other: {name: other, readOnly: true}}}}
    nested: {main: {script: touch /a/b/new; ls /work /a, mounts: {/a/b: work, /a: other}}}
    relative: {main: {script: mounts other, mounts: {other: other}}}
    hides-image: {main: {script: ls /data, mounts: {/data: other}}}
    over-file: {main: {script: exit 0, mounts: {/etc/passwd: other}}, steps: [status: ended | main.CreateContainerError]}
    shm:
      spec: {volumes: {memory: {emptyDir: {medium: Memory, sizeLimit: 10Mi}}}}
      main: {script: "df -k /dev/shm | awk '{print $2}'", mounts: {/dev/shm: memory}}
    memory-limited-by-pod:
      spec: {volumes: {memory: {emptyDir: {medium: Memory}}}}
      main: {script: "df -k /memory | awk '{print $2}'", mounts: {/memory: memory}, resources: {limits: {memory: 48Mi}}}
    unusual-path: {main: {script: "ls -d /a*", mounts: {"/a b,c:d/": other}}}
    twice: {main: {script: touch /a/new; ls /b; try 'touch /b/new', mounts: {/a: other, /b: {name: other, readOnly: true}}}}
    same-path: {main: {script: touch /a/new; ls /work, mounts: {/a: other, /a/: work}}, steps: [status: ended | main.CreateContainerError]}
    in-config-map:
      objects: *objects
      spec: {volumes: {config: {configMap: {name: config}}}}
      main: {script: ls /a; try 'touch /a/b/new', mounts: {/a: config, /a/b: other}}
    token-in-secret:
      objects: *objects
      spec: {automountServiceAccountToken: true, volumes: {secret: {secret: {secretName: secret}}}}
      main: {script: ls /var/run/secrets /var/run/secrets/*/*, mounts: {/var/run/secrets: secret}}
    in-read-only-volume:
      main: {script: ls /a, mounts: {/a: {name: other, readOnly: true}, /a/b: work}}
    file-in-config-map:
      objects: *objects
      spec: {volumes: {config: {configMap: {name: config}}, secret: {secret: {secretName: secret}}}}
      main: {script: cat /a/new, mounts: {/a: config, /a/new: {name: secret, subPath: password}}}
    propagation: {main: {script: "grep ' /other ' /proc/self/mountinfo | grep -c shared; true", mounts: {/other: {name: other, mountPropagation: HostToContainer}}}}
    recursive-read-only: {main: {script: try 'touch /other/new', mounts: {/other: {name: other, readOnly: true, recursiveReadOnly: Disabled}}}}
    host-device: {spec: {volumes: {device: {hostPath: {path: /dev/zero, type: CharDevice}}}}, main: {script: head -c 3 /zero | wc -c, mounts: {/zero: device}}}
    unused: {spec: {volumes: {unused: {configMap: {name: missing}}}}, main: exit 0}

cannot-mount:
  objects: *objects
  main: *list
  steps: [event: FailedMount, status: main.ContainerCreating, logs: {}]
  variants:
    missing-key: {spec: {volumes: {volume: {configMap: {name: config, items: [{key: missing, path: missing}]}}}}}
    host-path: {spec: {volumes: {volume: {hostPath: {path: /dev/null, type: Directory}}}}}
    created-later:
      spec: {volumes: {volume: {secret: {secretName: later}}}}
      steps: [event: FailedMount, create: {Secret/later: {stringData: {key: value}}}, status: ended, logs: {}]

updated:
  objects: *objects
  spec:
    volumes:
      config: {configMap: {name: config}}
      labels: {downwardAPI: {items: [{path: labels, fieldRef: {fieldPath: metadata.labels}}]}}
  main: {script: exec idle, mounts: {/config: config, /labels: labels, /one: {name: config, subPath: one}}}
  steps:
    - wait: Ready
    - patch: {configmaps/config: {data: {one: changed, two: null}}, pods/test: {metadata: {labels: {new: label}}}}
    - eventually: grep -q changed /config/one && grep new /labels/labels && ls /config && cat /one

optional-source:
  spec: {volumes: {config: {configMap: {name: later, optional: true, items: [{key: one, path: one}, {key: two, path: two}]}}}}
  main: {script: exec idle, mounts: {/config: config}}
  steps:
    - wait: Ready
    - create: {ConfigMap/later: {data: {one: "1"}}}
    - eventually: cat /config/one && ls /config

restart-keeps-volumes-only:
  spec: {restartPolicy: OnFailure}
  main: ls /tmp /dev/shm; touch /tmp/lost /dev/shm/kept; [ $(attempt) = 2 ]
  unstable: [BackOff]

evicted:
  each: {code: [0, 1]}
  main: {script: exec idle 'exit <code>'}
  # A kubelet may remove the container before it has read the exit code. Such a run is not recorded.
  steps: [printed: up, exec: head -c 3000000 /dev/zero >/work/large, status: ended main.Completed | ended main.Error]
  variants:
    size-limit: {spec: {volumes: {work: {emptyDir: {sizeLimit: 1Mi}}}}}
    storage-limit: {main: {resources: {limits: {ephemeral-storage: 1Mi}}}}
