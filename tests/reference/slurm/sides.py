"""The same actions on Slurm and on Windlass. Each side submits job.sh, and stays attached until it has finished."""

import subprocess

from tests.support.run_user import Attached
from tests.support.waiting import wait_until


class Slurm:
    name = "slurm"

    def __init__(self, environment):
        self._environment = environment

    def submit(self, options, directory, log):
        command = ["sbatch", "--wait", "--quiet", f"--output={log}", "--open-mode=append", *options, "job.sh"]
        return Attached.started(command, directory, self._environment, log)

    def cancel(self):
        self._run("scancel", self._running_job())

    def requeue(self):
        self._run("scontrol", "requeue", self._running_job())

    def result(self, client):
        """Return the exit code, or the state of a stopped job. For that, `sbatch --wait` may return before the script exits."""
        code = client.exit_code()
        wait_until(lambda: not self._run("squeue", "--noheader"), interval=0.5)
        state = self._run("squeue", "--noheader", "--states=all", "--sort=i", "--format=%T").split()[-1]
        return state if state in ("CANCELLED", "TIMEOUT") else code

    def _running_job(self):
        [job] = self._run("squeue", "--noheader", "--states=RUNNING", "--format=%i").split()
        return job

    def _run(self, *command):
        return subprocess.check_output(command, env=self._environment, text=True)


class Windlass:
    name = "windlass"

    def __init__(self, user):
        self._user = user

    def submit(self, options, directory, log):
        command = [*self._user.run, "--cpus=0.4", *options, "./job.sh"]
        return Attached.started(command, directory, self._user.environment, log)

    def cancel(self):
        name = self._user.running_pod()["metadata"]["labels"]["job-name"]
        self._user.cluster.run(*self._user.windlass, "runs", "cancel", name)

    def requeue(self):
        """Evict the pod, as a drain does."""
        name = self._user.running_pod()["metadata"]["name"]
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
        self._user.cluster.request("POST", f"/api/v1/namespaces/{self._user.namespace}/pods/{name}/eviction", eviction)

    def result(self, client):
        return client.exit_code()
