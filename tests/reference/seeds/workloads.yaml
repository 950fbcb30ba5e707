- base:
    apiVersion: apps/v1
    kind: Deployment
    spec: {replicas: 2, minReadySeconds: 5, progressDeadlineSeconds: 60, revisionHistoryLimit: 3, selector: &selector {matchLabels: {app: web}}, template: &template {metadata: {labels: {app: web}}, spec: {restartPolicy: Always, containers: [{name: main, image: busybox}]}}}
    status: {replicas: 2, readyReplicas: 2, availableReplicas: 2, updatedReplicas: 2, observedGeneration: 1, collisionCount: 1}
  include: [{set: template, at: spec.template}, &selectors {set: selector, at: spec.selector}, &conditions {set: condition, at: status}]
  variants:
  - {spec.strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}}
  - {spec.strategy: {type: Recreate}}
- base: {apiVersion: apps/v1, kind: ReplicaSet, spec: {replicas: 2, minReadySeconds: 5, selector: *selector, template: *template}, status: {replicas: 2, readyReplicas: 2, availableReplicas: 2, fullyLabeledReplicas: 2, observedGeneration: 1}}
  requests:
  - {method: PUT, subresource: scale, body: {apiVersion: autoscaling/v1, kind: Scale, metadata: {name: sample}, spec: {replicas: 3}}}
  - {method: PUT, subresource: scale, body: {apiVersion: autoscaling/v1, kind: Scale, metadata: {name: sample}}}
  - {method: PUT, subresource: scale, body: {apiVersion: autoscaling/v1, kind: Scale, metadata: {name: other}, spec: {replicas: 3}}}
  - {method: PUT, subresource: scale, body: {apiVersion: autoscaling/v1, kind: Scale, metadata: {name: sample, resourceVersion: "1"}, spec: {replicas: 3}}}
  include: [&templates {set: template, at: spec.template, sample: 25}, *selectors, *conditions]
- base: {apiVersion: apps/v1, kind: DaemonSet, spec: {minReadySeconds: 5, revisionHistoryLimit: 3, selector: *selector, template: *template}, status: {currentNumberScheduled: 2, desiredNumberScheduled: 2, numberMisscheduled: 1, numberReady: 2, collisionCount: 1}}
  include: [*templates, *selectors, *conditions]
  variants:
  - {spec.updateStrategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 0, maxUnavailable: 1}}}
  - {spec.updateStrategy: {type: OnDelete}}
- base: {apiVersion: apps/v1, kind: StatefulSet, spec: {replicas: 2, serviceName: web, selector: *selector, template: *template}, status: {replicas: 2, readyReplicas: 2, availableReplicas: 2, currentReplicas: 2, updatedReplicas: 2, collisionCount: 1}}
  include:
  - *templates
  - *selectors
  - *conditions
  - {set: claim, at: spec.volumeClaimTemplates.0.spec, sample: 2, with: &claims {spec.volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]}}
  variants:
  - *claims
  - {spec.updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 1}}, spec.podManagementPolicy: Parallel, spec.ordinals: {start: 1}}
  - {spec.updateStrategy: {type: OnDelete}, spec.persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete, whenScaled: Retain}}
  examples:
  - {<<: *claims, spec.template.spec.containers.0.volumeMounts: [{name: data, mountPath: /data}]}
  - {<<: *claims, spec.template.spec.volumes: [{name: data, hostPath: {path: ../a}}]}
  - {<<: *claims, spec.volumeClaimTemplates.0.metadata.labels: {a: Not valid!}}
- base: {apiVersion: apps/v1, kind: ControllerRevision, revision: 2, data: {a: b}}
- base: {apiVersion: batch/v1, kind: Job, spec: {template: &job {metadata: {labels: {app: web}}, spec: {restartPolicy: Never, containers: [{name: main, image: busybox}]}}}}
  include: [*templates, {set: job, at: spec}, *conditions, {set: selector, at: spec.selector, with: {spec.manualSelector: true}}]
  variants:
  - {status: {active: 1, ready: 1, failed: 1, succeeded: 1, terminating: 1, startTime: "2020-01-01T00:00:00Z", uncountedTerminatedPods: {succeeded: [a], failed: [b]}}}
  - {spec.completionMode: Indexed, spec.completions: 5, spec.backoffLimitPerIndex: 1, status: {completedIndexes: "0-1", failedIndexes: "3"}}
  - {status: {startTime: &time "2020-01-01T00:00:00Z", completionTime: *time, succeeded: 1, conditions: [{type: SuccessCriteriaMet, status: "True"}, {type: Complete, status: "True"}]}}
  updates:
  - [{spec.suspend: true}, &resized {spec.template.spec.containers.0.resources.requests.cpu: "2"}]
  - [{spec.suspend: true, status.startTime: *time}, *resized]
  - [&stopped {spec.suspend: true, status.startTime: *time, status.conditions: [{type: Suspended, status: "True"}]}, *resized]
  - [{<<: *stopped, status.active: 1}, *resized]
  - [*stopped, {spec.template.spec.nodeSelector.zone: a}]
  - [*stopped, {spec.template.spec.containers.0.image: other}]
- base: {apiVersion: batch/v1, kind: CronJob, spec: {schedule: "0 * * * *", jobTemplate: {spec: {template: *job}}}, status: {active: [{kind: Job, name: a}], lastScheduleTime: *time}}
  include: [{set: template, at: spec.jobTemplate.spec.template, sample: 25}, {set: job, at: spec.jobTemplate.spec}]
  variants:
  - {spec.timeZone: Europe/Paris, spec.concurrencyPolicy: Forbid, spec.startingDeadlineSeconds: 60, spec.suspend: true, spec.successfulJobsHistoryLimit: 2, spec.failedJobsHistoryLimit: 2, spec.jobTemplate.metadata: {labels: {a: b}}}
