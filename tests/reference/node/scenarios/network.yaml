# DNS answers and Service traffic. The pod `test` is the client, and $DOMAIN is NAMESPACE.svc.cluster.local.
.client: &client
  script: exec idle
  env:
    - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
    - {name: DOMAIN, value: $(NAMESPACE).svc.cluster.local.}
    - {name: NODE, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
.server: &server {script: serve; exec idle, ports: [{name: web, containerPort: 8080}]}
.unready: &unready {<<: *server, readinessProbe: {exec: {command: ["false"]}, periodSeconds: 60}}
.service: &service {selector: {app: web}, ports: [{name: http, port: 80, targetPort: web}]}
.ready: &ready {wait: Ready web/Ready}
.resolves: &resolves {eventually: lookup A web.$DOMAIN | grep Address}

dns:
  main: *client
  peers: {web: {main: *server, spec: {hostname: host, subdomain: web}}}
  objects: {Service/web: {spec: *service}}
  variants:
    cluster-ip:
      steps:
        - *ready
        - *resolves
        - exec: lookup A WEB.$DOMAIN; lookup AAAA web.$DOMAIN; lookup TXT web.$DOMAIN
        - exec: lookup SRV _http._tcp.web.$DOMAIN; lookup SRV web.$DOMAIN; lookup SRV _http._udp.web.$DOMAIN
        - exec: reverse web.$DOMAIN
        - eventually: lookup A host.web.$DOMAIN | grep Address
    names:
      steps:
        - *ready
        - *resolves
        - exec: lookup A missing.$DOMAIN; lookup A $DOMAIN; lookup A svc.cluster.local.; lookup A no-such-namespace.svc.cluster.local.
        - exec: lookup A kubernetes.default.svc.cluster.local.; lookup TXT dns-version.cluster.local.
        - exec: lookup A $(hostname -i | tr . -).$NAMESPACE.pod.cluster.local.
    pod-names:
      steps:
        - *ready
        - exec: lookup A 192-0-2-1.$NAMESPACE.pod.cluster.local.
        - exec: lookup A $(hostname -i | tr . -).no-such-namespace.pod.cluster.local.
    namespace-without-services:
      steps: [*ready, exec: lookup A kube-public.svc.cluster.local.; lookup A 192-0-2-1.kube-public.pod.cluster.local.]
    headless:
      objects: {Service/web: {spec: {clusterIP: None}}}
      steps:
        - *ready
        - *resolves
        - exec: lookup A host.web.$DOMAIN; lookup A other.web.$DOMAIN; lookup SRV _http._tcp.web.$DOMAIN; lookup SRV web.$DOMAIN
        - exec: reverse web.$DOMAIN
    headless-without-hostname:
      peers: {web: {spec: {hostname: "", subdomain: ""}}}
      objects: {Service/web: {spec: {clusterIP: None}}}
      steps:
        - *ready
        - *resolves
        - exec: lookup SRV _http._tcp.web.$DOMAIN; reverse web.$DOMAIN
    headless-without-ports:
      objects: {Service/web: {spec: {clusterIP: None, ports: []}}}
      steps: [*ready, *resolves, exec: lookup A host.web.$DOMAIN; lookup SRV web.$DOMAIN]
    unready:
      peers: {web: {main: *unready}}
      objects:
        Service/hidden: {spec: {<<: *service, clusterIP: None}}
        Service/web: {spec: {clusterIP: None, publishNotReadyAddresses: true}}
      steps: [wait: Ready web/Running, *resolves, exec: lookup A hidden.$DOMAIN; lookup A host.web.$DOMAIN]
    external-name:
      objects: {Service/alias: {spec: {type: ExternalName, externalName: kubernetes.default.svc.cluster.local}}}
      steps: [*ready, eventually: lookup CNAME alias.$DOMAIN | grep canonical, exec: lookup A alias.$DOMAIN]

service:
  main: *client
  peers: {web: {main: *server}}
  objects: {Service/web: {spec: *service}}
  variants:
    cluster-ip: {steps: [*ready, eventually: fetch web, exec: fetch web/cgi-bin/peer; fetch web.$NAMESPACE]}
    host-network-client:
      spec: {hostNetwork: true, dnsPolicy: ClusterFirstWithHostNet}
      steps: [*ready, eventually: fetch web]
    host-network-server:
      peers: {web: {spec: {hostNetwork: true}, main: {script: serve 7002; exec idle, ports: [{name: web, containerPort: 7002}]}}}
      steps: [*ready, eventually: fetch web/cgi-bin/peer]
    hairpin:
      main: {script: serve; exec idle, ports: [{name: web, containerPort: 8080}]}
      objects: {Service/web: {spec: {selector: {app: test}}}}
      steps: [*ready, eventually: fetch web]
    two-backends:
      peers: {other: {main: {script: serve 8081; exec idle, ports: [{name: web, containerPort: 8081}]}, metadata: {labels: {app: web}}}}
      steps: [*ready, eventually: "for i in $(seq 30); do fetch web; done | sort -u | wc -l | grep 2"]
    session-affinity:
      peers: {other: {main: *server, metadata: {labels: {app: web}}}}
      objects: {Service/web: {spec: {sessionAffinity: ClientIP}}, Service/any: {spec: *service}}
      steps:
        - *ready
        - eventually: "for i in $(seq 30); do fetch any; done | sort -u | wc -l | grep 2"
        - exec: for i in $(seq 20); do fetch web; done | sort -u | wc -l
    no-endpoints:
      peers: {web: {main: *unready}}
      steps: [wait: Ready web/Running, eventually: fetch web 2>&1 | grep refused]
    backend-is-deleted:
      steps: [*ready, eventually: fetch web, delete: {pod: web}, wait: web/gone, eventually: fetch web 2>&1 | grep refused]
    terminating-backend-serves:
      peers: {web: {main: {script: serve; exec idle 'echo terminating >/tmp/www/index.html'}}}
      steps: [*ready, eventually: fetch web, delete: {pod: web}, eventually: fetch web | grep terminating]
    node-port:
      objects: {Service/web: {spec: {type: NodePort, ports: [{port: 80, targetPort: web, nodePort: 30001}]}}}
      steps: [*ready, eventually: "fetch $NODE:30001"]
    node-port-local:
      objects: {Service/web: {spec: {type: NodePort, externalTrafficPolicy: Local, ports: [{port: 80, targetPort: web, nodePort: 30002}]}}}
      steps: [*ready, eventually: "fetch $NODE:30002/cgi-bin/peer"]
    external-ip:
      objects: {Service/web: {spec: {externalIPs: [192.0.2.80]}}}
      steps: [*ready, eventually: fetch 192.0.2.80]
    internal-local: {objects: {Service/web: {spec: {internalTrafficPolicy: Local}}}, steps: [*ready, eventually: fetch web]}
    without-selector:
      objects: {Service/web: {spec: {selector: null}}}
      steps: [*ready, eventually: fetch web 2>&1 | grep refused]
    port-is-changed:
      steps:
        - *ready
        - eventually: fetch web
        - patch: {services/web: {spec: {ports: [{$patch: replace}, {port: 81, targetPort: 8080}]}}}
        - eventually: fetch web:81

host-port:
  main: *client
  peers: {web: {main: {<<: *server, ports: [{containerPort: 8080, hostPort: 7003}]}}}
  steps: [*ready, eventually: "fetch $NODE:7003"]

localhost:
  containers: {server: serve; exec idle}
  main: exec idle
  steps: [wait: Ready, eventually: fetch localhost:8080, exec: fetch test:8080/cgi-bin/peer]
