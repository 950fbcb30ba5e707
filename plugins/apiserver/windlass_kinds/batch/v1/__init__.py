"""batch/v1: Jobs and CronJobs."""

from windlass_kinds.batch.v1 import cronjob, job

KINDS = (*cronjob.KINDS, *job.KINDS)
