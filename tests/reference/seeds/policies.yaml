- base:
    apiVersion: admissionregistration.k8s.io/v1
    kind: ValidatingWebhookConfiguration
    webhooks: &webhooks [{name: hook.example.com, sideEffects: None, admissionReviewVersions: [v1], clientConfig: {url: "https://127.0.0.1:1/check"}, rules: [{apiGroups: [unused.example.com], apiVersions: [v1], operations: [CREATE], resources: [things], scope: Cluster}]}]
  intrusive: true
  include: [{set: webhook, at: webhooks.0}]
- base: {apiVersion: admissionregistration.k8s.io/v1, kind: MutatingWebhookConfiguration, webhooks: *webhooks}
  intrusive: true
  include: [{set: webhook, at: webhooks.0}]
  variants:
  - {webhooks.0.reinvocationPolicy: IfNeeded}
- base:
    apiVersion: admissionregistration.k8s.io/v1
    kind: ValidatingAdmissionPolicy
    spec: {matchConstraints: {resourceRules: [{apiGroups: [unused.example.com], apiVersions: [v1], operations: [CREATE], resources: [things]}]}, validations: [{expression: "true", message: text, messageExpression: "'text'", reason: Forbidden}]}
    status: {observedGeneration: 1, typeChecking: {expressionWarnings: [{fieldRef: "spec.validations[0].expression", warning: text}]}}
  intrusive: true
  include: [{set: match-resources, at: spec.matchConstraints}, &conditions {set: condition, at: status}]
  variants:
  - {spec.failurePolicy: Ignore, spec.paramKind: {apiVersion: v1, kind: ConfigMap}, spec.variables: [{name: one, expression: "1"}], spec.matchConditions: [{name: always, expression: "true"}], spec.auditAnnotations: [{key: note, valueExpression: "'text'"}]}
  examples:
  - {spec.validations: [{expression: "1"}]}
  - {spec.validations: [{expression: "object.spec.a"}]}
  - {spec.validations: [{expression: "  "}]}
  - {spec.validations: [{expression: "params.a == 1"}]}
  - {spec.validations: [{expression: "variables.a == 1"}]}
  - {spec.validations: [{expression: "namespaceObject.metadata.name == 'a'"}]}
  - {spec.validations: [{expression: "authorizer.group('').resource('pods').check('get').allowed()"}]}
  - {spec.validations: [{expression: "object.a.?b.orValue(1) == 1"}]}
  - {spec.validations: [{expression: "quantity('1').isInteger()"}]}
  - {spec.validations: [{expression: "isIP('a')"}]}
  - {spec.validations: [{expression: "cidr('10.0.0.0/8').containsIP('10.0.0.1')"}]}
  - {spec.validations: [{expression: "url('https://a').getHost() == 'a'"}]}
  - {spec.validations: [{expression: "sets.contains([1], [1])"}]}
  - {spec.validations: [{expression: "[1].all(i, v, v > i)"}]}
  - {spec.validations: [{expression: "format.dns1123Label().validate('a').hasValue()"}]}
  - {spec.validations: [{expression: "'%s'.format(['a']) == 'a'"}]}
  - {spec.validations: [{expression: "'a'.find('a') == 'a'"}]}
  - {spec.validations: [{expression: "[1].isSorted()"}]}
  - {spec.validations.0.message: "a\nb"}
  - {spec.validations.0.message: " "}
  - {spec.validations.0.message: "a\n"}
  - {spec.validations.0.messageExpression: "1"}
  - {spec.validations.0.messageExpression: " "}
  - {spec.validations.0.messageExpression: object.a}
  - {spec.validations.0.reason: Unauthorized}
  - {spec.validations.0.reason: RequestEntityTooLarge}
  - {spec.paramKind: {apiVersion: a/b/c, kind: A}}
  - {spec.paramKind: {apiVersion: A_/v1, kind: A}}
  - {spec.paramKind: {apiVersion: apps/, kind: A}}
  - {spec.variables: [{name: a-b, expression: "1"}]}
  - {spec.variables: [{name: in, expression: "1"}]}
  - {spec.variables: [{name: a, expression: variables.b}, {name: b, expression: "1"}]}
  - {spec.auditAnnotations: [{key: a, valueExpression: "1"}]}
  - {spec.auditAnnotations: [{key: a, valueExpression: "null"}]}
  - {spec.auditAnnotations: [{key: a/b, valueExpression: "null"}]}
  - {spec.auditAnnotations: [{key: a, valueExpression: object.a}]}
  - {spec.matchConditions: [{name: a, expression: variables.a == 1}]}
- base: {apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicyBinding, spec: {policyName: unused, validationActions: [Deny]}}
  intrusive: true
  include: [{set: match-resources, at: spec.matchResources}, {set: selector, at: spec.paramRef.selector, with: {spec.paramRef.parameterNotFoundAction: Deny}}]
  variants:
  - {spec.paramRef: {name: settings, namespace: other, parameterNotFoundAction: Allow}}
  examples:
  - {spec.validationActions: [Deny, Warn]}
  - {spec.validationActions: [Warn, Audit]}
  - {spec.paramRef: {name: a, selector: {}, parameterNotFoundAction: Deny}}
- base:
    apiVersion: admissionregistration.k8s.io/v1
    kind: MutatingAdmissionPolicy
    spec: {reinvocationPolicy: Never, matchConstraints: {resourceRules: [{apiGroups: [unused.example.com], apiVersions: [v1], operations: [CREATE], resources: [things]}]}, mutations: [{patchType: ApplyConfiguration, applyConfiguration: {expression: "Object{}"}}]}
  intrusive: true
  variants:
  - {spec.failurePolicy: Ignore, spec.paramKind: {apiVersion: v1, kind: ConfigMap}, spec.variables: [{name: one, expression: "1"}], spec.matchConditions: [{name: always, expression: "true"}]}
  - {spec.mutations: [{patchType: JSONPatch, jsonPatch: {expression: "[JSONPatch{op: 'remove', path: jsonpatch.escapeKey('a')}]"}}]}
  examples:
  - {spec.matchConstraints.resourceRules.0.operations: [DELETE]}
  - {spec.mutations.0.jsonPatch: {expression: "[JSONPatch{}]"}}
  - {spec.mutations.0.applyConfiguration.expression: object}
  - {spec.mutations.0.applyConfiguration.expression: "Object.spec{}"}
  - {spec.mutations.0.applyConfiguration.expression: "Object{a: Other{}}"}
  - {spec.mutations.0.applyConfiguration.expression: "Object{a: {'b': 1, 'c': 'd'}}"}
  - {spec.mutations.0.applyConfiguration.expression: "Object{namespace: Object.spec{b: 1}.b}"}
  - {spec.mutations: [{patchType: JSONPatch, jsonPatch: {expression: "[]"}}]}
  - {spec.mutations: [{patchType: JSONPatch, jsonPatch: {expression: "has(object.a) ? [] : [JSONPatch{}]"}}]}
  - {spec.mutations: [{patchType: JSONPatch, jsonPatch: {expression: "object.a.map(x, JSONPatch{path: x})"}}]}
  - {spec.variables: [{name: a, expression: "Object{}"}]}
  - {spec.variables: [{name: a, expression: "jsonpatch.escapeKey('a')"}]}
- base: {apiVersion: admissionregistration.k8s.io/v1, kind: MutatingAdmissionPolicyBinding, spec: {policyName: unused}}
  intrusive: true
  include: [{set: match-resources, at: spec.matchResources}]
  variants:
  - {spec.paramRef: {name: settings, namespace: other, parameterNotFoundAction: Allow}}
- base: {apiVersion: apiregistration.k8s.io/v1, kind: APIService, metadata: {name: v1.unused.example.com}, spec: {group: unused.example.com, version: v1, groupPriorityMinimum: 100, versionPriority: 10}}
  intrusive: true
  settled: Available
  variants:
  - {spec.service: {name: api, namespace: other, port: 8443}, spec.caBundle: YQ==}
  - {spec.service: {name: api, namespace: other}, spec.insecureSkipTLSVerify: true}
  examples:
  - {metadata.name: v2., spec.group: null, spec.version: v2}
- base: {apiVersion: certificates.k8s.io/v1, kind: CertificateSigningRequest, spec: {signerName: example.com/signer, usages: [client auth], expirationSeconds: 3600, request: LS0tLS1CRUdJTiBDRVJUSUZJQ0FURSBSRVFVRVNULS0tLS0KTUlIS01ITUNBUUF3RVRFUE1BMEdBMVVFQXd3R2MyRnRjR3hsTUZrd0V3WUhLb1pJemowQ0FRWUlLb1pJemowRApBUWNEUWdBRXRSTmo4R0NHMXl2S0tRV3plZXR1VVJnZ0tQL0gwNU1yeHBNTFkwMzBkeUNPajloME1iNFp0bGIwCnh2Wk9EeWVwM3V6L05YTm9oTzhJRGlPRVBoWEpsNkFBTUFvR0NDcUdTTTQ5QkFNQ0EwY0FNRVFDSUNhV0FKa1AKdVVjR1BaYzVGcVg4a0dJOTVDRldEMGdTUjU4K3JsR0k1cmJjQWlCQUlOTnFWRE05RHZYMkZmVFR4Y0tQYzRsTwptQ3VBc1B4ZXEzQ3VuRHV6MHc9PQotLS0tLUVORCBDRVJUSUZJQ0FURSBSRVFVRVNULS0tLS0K}}
  include: [*conditions]
  variants:
  - {spec.username: other, spec.uid: other, spec.groups: [other], spec.extra: {a: [b]}}
  examples:
  - {spec.signerName: kubernetes.io/legacy-unknown}
  - {spec.signerName: kubernetes.io/kube-apiserver-client}
  - {spec.signerName: kubernetes.io/kubelet-serving}
  - {spec.signerName: example/a}
  - {spec.signerName: example.com/a/b}
  - {spec.signerName: example.com/A}
  - {spec.signerName: example.com/a.b}
  - {spec.signerName: Example.com/a}
  - {spec.signerName: example.com/}
  - {spec.request: LS0tLS1CRUdJTiBDRVJUSUZJQ0FURSBSRVFVRVNULS0tLS0KWVE9PQotLS0tLUVORCBDRVJUSUZJQ0FURSBSRVFVRVNULS0tLS0K}
  - {status.certificate: &certificate LS0tLS1CRUdJTiBDRVJUSUZJQ0FURS0tLS0tCk1JSUJlVENDQVIrZ0F3SUJBZ0lVWDA3SWlpc25ueUdtWTFndERhaWtLSVR4SDZvd0NnWUlLb1pJemowRUF3SXcKRVRFUE1BMEdBMVVFQXd3R2MyRnRjR3hsTUNBWERUSTJNVEl5TmpBNE1qRTBPVm9ZRHpJeE1qWXhNakF5TURneQpNVFE1V2pBUk1ROHdEUVlEVlFRRERBWnpZVzF3YkdVd1dUQVRCZ2NxaGtqT1BRSUJCZ2dxaGtqT1BRTUJCd05DCkFBUzFFMlB3WUliWEs4b3BCYk41NjI1UkdDQW8vOGZUa3l2R2t3dGpUZlIzSUk2UDJIUXh2aG0yVnZURzlrNFAKSjZuZTdQODFjMmlFN3dnT0k0UStGY21YbzFNd1VUQWRCZ05WSFE0RUZnUVV2Q3UzNmJwTmg2SHZQY3BVdURVcwpCUUkwc2I0d0h3WURWUjBqQkJnd0ZvQVV2Q3UzNmJwTmg2SHZQY3BVdURVc0JRSTBzYjR3RHdZRFZSMFRBUUgvCkJBVXdBd0VCL3pBS0JnZ3Foa2pPUFFRREFnTklBREJGQWlFQXFMSnhTNU5obXRuSDhaSlA2UVVNdi9Ud0U4NEIKalZEWHR4VFEwWFdwY3lrQ0lBNStTKzN3cEs3S0xkQ0NVMGwwL29RMTAwUEhYR2xYM2lGTG9EL3ErT3J3Ci0tLS0tRU5EIENFUlRJRklDQVRFLS0tLS0K}
  - {status.certificate: LS0tLS1CRUdJTiBDRVJUSUZJQ0FURS0tLS0tCllRPT0KLS0tLS1FTkQgQ0VSVElGSUNBVEUtLS0tLQo=}
  - {status.conditions: [&approved {type: Approved, status: "True"}]}
  - {status.conditions: [&failed {type: Failed, status: "True"}]}
  - {status.conditions: [{type: Failed, status: "False"}]}
  updates:
  - [{}, {status.conditions: [*approved]}, approval]
  - [{}, {status.conditions: [*approved, *approved]}, approval]
  - [{}, {status.conditions: [*approved, {type: Denied, status: "True"}]}, approval]
  - [{}, {status.conditions: [{type: Approved}]}, approval]
  - [{}, {status.conditions: [{type: Approved, status: "False"}]}, approval]
  - [{}, {status.conditions: [*failed, {type: Other, status: Unknown}]}, approval]
  - [{}, {status.certificate: *certificate, metadata.labels: {a: b}}, approval]
  - [{status.conditions: [*approved]}, {status.conditions: []}, approval]
  - [{status.conditions: [*approved]}, {status.conditions: []}]
  - [{status.conditions: [*approved]}, {status.conditions.0.reason: Other}]
  - [{status.conditions: [*approved]}, {status.conditions.0.reason: Other}, approval]
  - [{status.conditions: [*failed]}, {status.conditions: []}]
  - [{status.certificate: *certificate}, {status.certificate: null}]
- base:
    apiVersion: flowcontrol.apiserver.k8s.io/v1
    kind: FlowSchema
    spec: {priorityLevelConfiguration: {name: global-default}, matchingPrecedence: 500, distinguisherMethod: {type: ByUser}, rules: [{subjects: [{kind: User, user: {name: unused}}], resourceRules: [{verbs: [get], apiGroups: [apps], resources: [things], namespaces: [other], clusterScope: true}], nonResourceRules: [{verbs: [get], nonResourceURLs: [/unused]}]}]}
  intrusive: true
  settled: Dangling
  variants:
  - {spec.rules.0.subjects: [{kind: Group, group: {name: unused}}]}
  - {spec.rules.0.subjects: [{kind: ServiceAccount, serviceAccount: {name: unused, namespace: other}}]}
  examples:
  - {spec.rules.0.nonResourceRules.0.nonResourceURLs: ["*"]}
  - {spec.rules.0.nonResourceRules.0.nonResourceURLs: [/]}
  - {spec.rules.0.nonResourceRules.0.nonResourceURLs: [/a/*]}
  - {spec.rules.0.nonResourceRules.0.nonResourceURLs: [/a*]}
  - {spec.rules.0.nonResourceRules.0.nonResourceURLs: [/*/a]}
  - {spec.rules.0.nonResourceRules.0.nonResourceURLs: ["/a b"]}
  - {spec.rules.0.nonResourceRules.0.nonResourceURLs: [/a//b]}
  - {spec.rules.0.resourceRules.0.verbs: [proxy]}
  - {spec.rules.0.resourceRules.0.verbs: ["*"]}
  - {spec.rules.0.resourceRules.0.verbs: [escalate]}
  - {spec.rules.0.resourceRules.0.namespaces: ["*"]}
  - {spec.rules.0.resourceRules.0.namespaces: ["*", a]}
  - {spec.matchingPrecedence: 1}
- base: {apiVersion: flowcontrol.apiserver.k8s.io/v1, kind: PriorityLevelConfiguration, spec: {type: Limited, limited: {nominalConcurrencyShares: 5, lendablePercent: 10, borrowingLimitPercent: 10, limitResponse: {type: Reject}}}}
  intrusive: true
  include: [*conditions]
  variants:
  - {spec.limited.limitResponse: {type: Queue, queuing: {queues: 16, handSize: 4, queueLengthLimit: 10}}}
  - {spec: {type: Exempt, exempt: {nominalConcurrencyShares: 5, lendablePercent: 10}}}
  examples:
  - {spec.limited.limitResponse: {type: Queue}}
  - {spec.limited.limitResponse: {type: Queue, queuing: {queues: 4, handSize: 5}}}
  - {spec.limited.limitResponse: {type: Queue, queuing: {queues: 1024, handSize: 7}}}
  - {spec.limited.limitResponse: {type: Queue, queuing: {queues: 10000001, handSize: 1}}}
- base: {apiVersion: rbac.authorization.k8s.io/v1, kind: Role, rules: &rules [{apiGroups: [apps], resources: [deployments], verbs: [get], resourceNames: [web]}]}
- base: {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, rules: *rules}
  include: [{set: selector, at: aggregationRule.clusterRoleSelectors.0}]
  variants:
  - {rules: [{nonResourceURLs: [/metrics], verbs: [get]}]}
  examples:
  - {rules.0.nonResourceURLs: [/a]}
- base: {apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: unused}, subjects: &subjects [{kind: User, apiGroup: rbac.authorization.k8s.io, name: unused}]}
  include: [{set: subjects}]
- base: {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: unused}, subjects: *subjects}
  include: [{set: subjects}]
- base: {apiVersion: authentication.k8s.io/v1, kind: TokenReview, metadata: {}, spec: {token: unknown, audiences: [api]}}
- base: {apiVersion: authentication.k8s.io/v1, kind: SelfSubjectReview, metadata: {}}
- base: {apiVersion: authorization.k8s.io/v1, kind: SubjectAccessReview, metadata: {}, spec: &review {user: unused, uid: one, groups: [team], extra: {a: [b]}, resourceAttributes: {namespace: comparison, verb: get, resource: pods}}}
  include: [{set: access, at: spec}]
- base: {apiVersion: authorization.k8s.io/v1, kind: LocalSubjectAccessReview, metadata: {}, spec: *review}
  include: [{set: access, at: spec, sample: 3}]
- base: {apiVersion: authorization.k8s.io/v1, kind: SelfSubjectAccessReview, metadata: {}, spec: {resourceAttributes: {verb: get, resource: pods}}}
  include: [{set: access, at: spec, sample: 3}]
- base: {apiVersion: authorization.k8s.io/v1, kind: SelfSubjectRulesReview, metadata: {}, spec: {namespace: comparison}}
