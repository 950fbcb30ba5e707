# Objects that 0.6.0 stores with a warning, and that Kubernetes rejects.
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: web}
  spec: &workload
    selector: {matchLabels: {app: warned}}
    template:
      metadata: {labels: {app: warned}}
      spec: &pod
        hostAliases: [{ip: "::ffff:192.0.2.1", hostnames: [db]}]
        dnsConfig: {nameservers: ["::ffff:192.0.2.53"]}
        initContainers: [{name: init, image: init:1, resizePolicy: [{resourceName: cpu, restartPolicy: RestartContainer}]}]
        containers: [{name: main, image: web:1}]
- {apiVersion: apps/v1, kind: StatefulSet, metadata: {name: db}, spec: *workload}
- {apiVersion: apps/v1, kind: DaemonSet, metadata: {name: agent}, spec: *workload}
- {apiVersion: v1, kind: ReplicationController, metadata: {name: old}, spec: {template: {metadata: {labels: {app: old}}, spec: *pod}}}
- {apiVersion: batch/v1, kind: Job, metadata: {name: work}, spec: &job {template: {spec: {<<: *pod, restartPolicy: OnFailure}}}}
- {apiVersion: batch/v1, kind: CronJob, metadata: {name: often}, spec: {schedule: "* * * * *", jobTemplate: {spec: *job}}}
- {apiVersion: v1, kind: Pod, metadata: {name: alone}, spec: *pod}
- apiVersion: v1
  kind: Service
  metadata: {name: web}
  spec: {type: LoadBalancer, ports: [{port: 80}], externalIPs: ["::ffff:192.0.2.9"], loadBalancerSourceRanges: [192.0.2.1/24]}
- {apiVersion: v1, kind: Endpoints, metadata: {name: outside}, subsets: [{addresses: [{ip: "::ffff:192.0.2.7"}], ports: [{port: 80}]}]}
- {apiVersion: v1, kind: Node, metadata: {name: spare}, spec: {unschedulable: true, podCIDR: 10.244.200.1/24}}
- apiVersion: networking.k8s.io/v1
  kind: NetworkPolicy
  metadata: {name: office}
  spec: {podSelector: {}, ingress: [{from: [{ipBlock: {cidr: 10.0.0.1/8, except: [10.1.0.1/16]}}]}]}
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: counters.example.com}
  spec:
    group: example.com
    scope: Namespaced
    names: {kind: Counter, plural: counters}
    versions:
    - name: v1
      served: true
      storage: true
      subresources: {status: {}, scale: {specReplicasPath: .spec.replicas, statusReplicasPath: .status.replicas}}
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec: &numbers {type: object, properties: {replicas: {type: integer}, total: {type: integer, format: int32}}}
            status: *numbers
- {apiVersion: example.com/v1, kind: Counter, metadata: {name: large}, spec: {replicas: 1, total: 3000000000}}
