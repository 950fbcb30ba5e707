- base: {apiVersion: networking.k8s.io/v1, kind: ServiceCIDR, spec: {cidrs: [10.200.0.0/24]}}
  include: [{set: condition, at: status}]
  variants:
  - {spec.cidrs: ["fd00::/112", 10.200.0.0/24]}
  examples:
  - {spec.cidrs: [10.200.0.0/24, "fd00::/112"]}
  - {spec.cidrs: [10.200.0.0/24, 10.201.0.0/24]}
  - {spec.cidrs: [10.200.0.0/24, "fd00::/112", 10.201.0.0/24]}
  - {spec.cidrs: [10.200.0.1/24]}
  - {spec.cidrs: [010.200.0.0/24]}
  - {spec.cidrs: [10.200.0.0/024]}
  - {spec.cidrs: [10.200.0.0/33]}
  - {spec.cidrs: [10.200.0.0/32]}
  - {spec.cidrs: [10.200.0.0]}
  - {spec.cidrs: [0.0.0.0/0]}
  - {spec.cidrs: [10.96.0.0/12]}
  - {spec.cidrs: ["FD00::/112"]}
  - {spec.cidrs: ["fd00:0::/112"]}
  - {spec.cidrs: ["fd00::/32"]}
  - {spec.cidrs: ["::ffff:10.200.0.0/120"]}
  - {spec.cidrs: ["::ffff:ac8:0/120"]}
  - {metadata.finalizers: [plain]}
  updates:
  - [{spec.cidrs: [10.200.0.0/24, "fd00::/112"]}, {spec.cidrs: [10.200.0.0/24]}]
  - [{}, {metadata.finalizers: [example.com/a]}, status]
- base: {apiVersion: networking.k8s.io/v1, kind: IPAddress, metadata: {name: 192.0.2.7}, spec: {parentRef: {group: example.com, resource: gateways, namespace: a, name: b}}}
  examples:
  - {metadata.name: "fd00::1"}
  - {metadata.name: "FD00::1"}
  - {metadata.name: "fd00:0::1"}
  - {metadata.name: "fd00::1%eth0"}
  - {metadata.name: "::ffff:192.0.2.7"}
  - {metadata.name: "::ffff:c000:207"}
  - {metadata.name: 192.0.2.07}
  - {metadata.name: 0.0.0.0}
  - {metadata.name: null, metadata.generateName: 192.0.2.}
  - {metadata.generateName: 192.0.2.7}
  - {metadata.finalizers: [plain]}
  - {metadata.labels: {ipaddress.kubernetes.io/managed-by: ipallocator.k8s.io}, spec.parentRef: {resource: services, namespace: a, name: b}}
- base: {apiVersion: storage.k8s.io/v1, kind: VolumeAttributesClass, driverName: csi.example.com, parameters: {iops: "100"}}
  examples:
  - {driverName: example.com/CSI}
  - {driverName: a_b}
  - {parameters.iops: ""}
  - {metadata.finalizers: [plain]}
- base: {apiVersion: resource.k8s.io/v1, kind: DeviceClass, spec: {selectors: [&selector {cel: {expression: 'device.driver == "gpu.example.com"'}}], config: [{opaque: &opaque {driver: gpu.example.com, parameters: {a: 1}}}]}}
  variants:
  - {spec.extendedResourceName: example.com/gpu}
  examples:
  - {spec.extendedResourceName: deviceclass.resource.kubernetes.io/gpu}
  - {spec.extendedResourceName: requests.example.com/gpu}
  - {spec.config.0.opaque.driver: GPU.example.com}
  - {spec.config.0.opaque.parameters: [1]}
  - {spec.config.0.opaque.parameters: {a: null, b: [null], c: {}}}
  - {metadata.finalizers: [plain]}
  - {spec.selectors.0.cel.expression: 'device.attributes["gpu.example.com"].model == "a100"'}
  - {spec.selectors.0.cel.expression: 'device.attributes["gpu.example.com"].healthy'}
  - {spec.selectors.0.cel.expression: 'device.attributes["gpu.example.com"].index > 1 && "model" in device.attributes["a"]'}
  - {spec.selectors.0.cel.expression: 'has(device.attributes["a"].b) && device.attributes["a"].?c.orValue(1) == 1'}
  - {spec.selectors.0.cel.expression: 'device.attributes["a"].version.isGreaterThan(semver("1.2.3"))'}
  - {spec.selectors.0.cel.expression: 'device.attributes["a"].version.compareTo(semver("1.2.3")) >= 0'}
  - {spec.selectors.0.cel.expression: 'device.attributes["a"].model.lowerAscii().matches("^.*a100.*$")'}
  - {spec.selectors.0.cel.expression: 'device.capacity["a"].memory.compareTo(quantity("4Gi")) >= 0'}
  - {spec.selectors.0.cel.expression: 'device.capacity["a"].memory == quantity("4Gi")'}
  - {spec.selectors.0.cel.expression: 'device.capacity["a"].memory > 1'}
  - {spec.selectors.0.cel.expression: 'device.capacity["a"].memory'}
  - {spec.selectors.0.cel.expression: 'cel.bind(gpu, device.attributes["a"], gpu.b && gpu.c)'}
  - {spec.selectors.0.cel.expression: 'device.attributes.all(a, device.attributes[a].all(b, b != ""))'}
  - {spec.selectors.0.cel.expression: 'device.attributes.all(a, device.attributes.all(b, device.attributes.all(c, device.attributes.all(d, a != d))))'}
  - {spec.selectors.0.cel.expression: device.driver}
  - {spec.selectors.0.cel.expression: 'device.name == "a"'}
  - {spec.selectors.0.cel.expression: device.allowMultipleAllocations}
  - {spec.selectors.0.cel.expression: "true"}
- base: {apiVersion: resource.k8s.io/v1, kind: ResourceClaim, spec: &claim {devices: {requests: [{name: gpu, exactly: {deviceClassName: gpus}}]}}}
  variants:
  - {spec.devices.requests.0.exactly: {deviceClassName: gpus, allocationMode: ExactCount, count: 2, selectors: [*selector], capacity: {requests: {memory: 1Gi}}}}
  - {spec.devices.requests.0.exactly.allocationMode: All}
  - {spec.devices.requests.0.exactly.tolerations: [&toleration {key: a, operator: Equal, value: b, effect: NoExecute, tolerationSeconds: 5}]}
  - {spec.devices.requests: [&alternatives {name: gpu, firstAvailable: [{name: big, deviceClassName: gpus, count: 2, selectors: [*selector], tolerations: [{key: a}]}, {name: small, deviceClassName: gpus}]}]}
  - {spec.devices.constraints: [{requests: [gpu], matchAttribute: example.com/numa}], spec.devices.config: [{requests: [gpu], opaque: *opaque}]}
  - status.allocation: &allocation
      devices: {results: [{request: gpu, driver: gpu.example.com, pool: node1, device: gpu-0}], config: [{source: FromClass, requests: [gpu], opaque: *opaque}]}
      nodeSelector: &nodes {nodeSelectorTerms: [{matchExpressions: [{key: a, operator: In, values: [b]}]}]}
  - status:
      allocation: {devices: {results: [{request: gpu, driver: gpu.example.com, pool: node1, device: gpu-0, tolerations: [*toleration]}]}}
      reservedFor: [{resource: pods, name: a, uid: one}]
      devices:
      - {driver: gpu.example.com, pool: node1, device: gpu-0, data: {a: 1}, networkData: {interfaceName: eth1, hardwareAddress: "02:00:00:00:00:01", ips: [192.0.2.7/24]},
         conditions: [{type: Ready, status: "True", reason: Fine, message: text, lastTransitionTime: "2020-01-01T00:00:00Z"}]}
  - status.allocation.devices.results:
    - {request: gpu, driver: gpu.example.com, pool: node1, device: gpu-0, shareID: 0a1b2c3d-0000-4000-8000-000000000001, consumedCapacity: {memory: 1Gi},
       bindingConditions: [Attached], bindingFailureConditions: [Failed]}
    status.devices: [{driver: gpu.example.com, pool: node1, device: gpu-0, shareID: 0a1b2c3d-0000-4000-8000-000000000001}]
  examples:
  - {spec.devices.requests: [*alternatives], spec.devices.constraints: [{requests: [gpu, gpu/big], matchAttribute: a/b}]}
  - {spec.devices.requests: [*alternatives], spec.devices.constraints: [{requests: [gpu/other], matchAttribute: a/b}]}
  - {spec.devices.requests.0.firstAvailable: [{name: a, deviceClassName: gpus}]}
  - {spec.devices.requests.0.exactly.tolerations: [{operator: Exists, value: a}]}
  - {spec.devices.constraints: [{matchAttribute: a/b/c}]}
  - {spec.devices.constraints: [{matchAttribute: /b}]}
  - {spec.devices.constraints: [{matchAttribute: a/}]}
  - {spec.devices.constraints: [{matchAttribute: A.com/b-c}]}
  - {spec.devices.constraints: [{distinctAttribute: a/b}]}
  - {metadata.finalizers: [plain]}
  - {status.allocation: *allocation, status.allocation.devices.results.0.pool: a/b.c}
  - {status.allocation: *allocation, status.allocation.nodeSelector.nodeSelectorTerms.0.matchExpressions.0.values: ["not valid!"]}
  - {status.allocation: *allocation, status.devices: [{driver: gpu.example.com, pool: node1, device: gpu-0, networkData: {ips: ["fd00::1/64"]}}]}
  - {status.allocation: *allocation, status.devices: [{driver: gpu.example.com, pool: node1, device: gpu-0, networkData: {ips: ["fd00:0::1/64"]}}]}
  - {status.allocation: *allocation, status.devices: [{driver: gpu.example.com, pool: node1, device: gpu-0, networkData: {ips: [192.0.2.7]}}]}
  updates:
  - [{status.allocation: *allocation}, {status.allocation: null}]
  - [{status.allocation: *allocation}, {status.allocation.devices.results.0.device: gpu-1}]
  - [{status.allocation: *allocation, status.devices: [{driver: gpu.example.com, pool: node1, device: gpu-0}]}, {status.allocation: null}]
  - [{}, {metadata.finalizers: [example.com/a]}, status]
- base: {apiVersion: resource.k8s.io/v1, kind: ResourceClaimTemplate, spec: {metadata: {labels: {a: b}, annotations: {a: b}}, spec: *claim}}
  variants:
  - {spec.spec.devices.requests: [*alternatives]}
  - {spec.spec.devices.requests.0.exactly.tolerations: [*toleration]}
  examples:
  - {spec.metadata.name: a}
  - {spec.metadata.finalizers: [example.com/a]}
  - {spec.spec.devices.constraints: [{matchAttribute: a/b, distinctAttribute: a/c}]}
  - {spec.spec.devices.requests.0.exactly.capacity: {requests: {memory: 1Gi}}}
  - {metadata.finalizers: [plain]}
- base: {apiVersion: resource.k8s.io/v1, kind: ResourceSlice, spec: {driver: gpu.example.com, nodeName: node1, pool: {name: node1, generation: 1, resourceSliceCount: 1}, devices: [{name: gpu-0}]}}
  variants:
  - {spec.nodeName: null, spec.allNodes: true}
  - {spec.nodeName: null, spec.nodeSelector: *nodes}
  - {spec.devices.0.attributes: {model: {string: a100}, index: {int: 1}, healthy: {bool: true}, example.com/driver: {version: 1.2.3}}, spec.devices.0.capacity: {memory: {value: 4Gi}}}
  - {spec.nodeName: null, spec.perDeviceNodeSelection: true, spec.devices.0.nodeName: node1}
  - {spec.devices: null, spec.sharedCounters: [{name: a, counters: {a: {value: "1"}}}]}
  - {spec.devices.0.consumesCounters: [{counterSet: a, counters: {a: {value: "1"}}}]}
  - {spec.devices.0.taints: [{key: a, value: b, effect: NoExecute, timeAdded: "2020-01-01T00:00:00Z"}]}
  - {spec.devices.0: {name: gpu-0, bindsToNode: true, bindingConditions: [Attached], bindingFailureConditions: [Failed]}}
  - {spec.devices.0.allowMultipleAllocations: true, spec.devices.0.capacity: {memory: {value: 4Gi, requestPolicy: {default: 2Gi, validRange: {min: 1Gi, max: 3Gi, step: 1Gi}}}}}
  - {spec.devices.0.allowMultipleAllocations: true, spec.devices.0.capacity: {memory: {value: 4Gi, requestPolicy: {default: 2Gi, validValues: [1Gi, 2Gi]}}}}
  examples:
  - {spec.nodeName: null, spec.perDeviceNodeSelection: true, spec.devices.0.allNodes: true}
  - {spec.nodeName: null, spec.perDeviceNodeSelection: true, spec.devices.0.nodeSelector: *nodes}
  - {spec.devices.0: {name: gpu-0, bindingConditions: [A], bindingFailureConditions: [A]}}
  - {spec.devices.0.attributes: {a: {ints: [1]}}}
  - {spec.devices.0.attributes: {a: {int: 1, ints: [1]}}}
  - {spec.nodeName: null, spec.nodeSelector: {nodeSelectorTerms: [{}, {}]}}
  - {spec.sharedCounters: [{name: a, counters: {a: {value: "1"}}}], spec.devices.0.consumesCounters: [{counterSet: a, counters: {a: {value: "1"}}}]}
  - {spec.devices.0.taints: [{key: a, effect: NoSchedule}]}
  - {spec.devices.0.capacity: {memory: {value: 4Gi, requestPolicy: {default: 1Gi, validRange: {min: 1Gi}}}}}
  - {spec.devices.0.attributes: {a: {version: 1.2.3-rc.1+build.5}}}
  - {spec.devices.0.attributes: {a: {version: 01.2.3}}}
  - {spec.devices.0.attributes: {a: {version: v1.2.3}}}
  - {spec.devices.0.attributes: {a/b/c: {bool: false}}}
  - {spec.devices.0.attributes: {aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa: {int: 0}}}
  - {spec.pool.name: a/b.c}
  - {spec.pool.name: a//b}
  - {metadata.finalizers: [plain]}
