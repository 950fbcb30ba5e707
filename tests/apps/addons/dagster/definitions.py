"""A run of three pods: the run's Job, the step's Job, and a pod that reports through its log (Dagster Pipes)."""

from dagster import Definitions, OpExecutionContext, job, op
from dagster_k8s import PipesK8sClient, k8s_job_executor

MULTIPLY = """
from dagster_pipes import open_dagster_pipes

with open_dagster_pipes() as pipes:
    pipes.report_custom_message(pipes.get_extra("factor") * 7)
"""


@op(config_schema={"factor": int})
def multiply(context: OpExecutionContext, pipes: PipesK8sClient):
    command = ["python", "-c", MULTIPLY]
    done = pipes.run(context=context, image="example.com/dagster:1", command=command, extras=context.op_config)
    [product] = done.get_custom_messages()
    context.log.info("The product is %d.", product)


@job(executor_def=k8s_job_executor)
def arithmetic():
    multiply()


definitions = Definitions(jobs=[arithmetic], resources={"pipes": PipesK8sClient(poll_interval=1.0)})
