"""Turns a seed into a scenario.

A project has `db` and one or both of the other services, in a random shape:

    db    a server with a named volume and a `container_name`
    app   a server whose image is a local tag, is pulled, or is built
    task  adds a row to that volume, and exits with the status in out/status. It may have the same image

Uniform choices would seldom reach a state such as "stopped, pruned, started". So each kind of step names the kinds that
are likely to follow it. No step may have a result that depends on timing under Docker Compose.
"""

import random
import re

from tests.reference.compose_behaviour.images import BUSYBOX
from tests.reference.compose_behaviour.scenarios import Scenario, patched

STEPS = 10
VERSIONS = (1, 2, 3)
"""The images $IMAGE-1 and so on have their number in BUILD. $IMAGE and $REMOTE start as the first."""
LOCAL = "local"
PULLED = "pulled"
BUILT = "built"
SERVER = (
    "trap 'exit 0' TERM; for d in /data /anonymous; do true 2>&- >>$$d/$$NAME-$$V; done; "
    "echo $$NAME $$V; : >/dev/ready; while :; do sleep 3600 & wait; done"
)
TASK = "echo $$V $$BUILD >>/data/rows; echo $$V $$BUILD >>/out/task; read status </out/status; exit $$status"
CLEAN_UP = ("run", "compose down --volumes --remove-orphans")
FOLLOW_PROBABILITY = 0.65
KINDS = {
    # kind: (weight, likely successors)
    "up": (3, ()),
    "up_task": (3, ("up_task", "task_status", "look")),
    "create": (1.5, ("start", "remove_volume", "copy", "up")),
    "stop": (3, ("remove_volume", "remove_volume", "copy", "start", "restore", "look")),
    "start": (1.5, ()),
    "down": (3, ("remove_volume", "restore", "up", "create")),
    "one_off": (1.5, ()),
    "write": (2, ("back_up", "stop", "down")),
    "look": (2.5, ()),
    "copy": (1, ("start",)),
    "edit_service": (3, ("up", "up", "up", "create", "start")),
    "edit_volume": (1.5, ("up",)),
    "task_status": (1, ("up_task", "up")),
    "new_image": (3, ("up", "up", "fetch_image", "fetch_image", "start")),
    "fetch_image": (1, ("up", "up", "start")),
    "remove_volume": (1.5, ("up", "start", "restore")),
    "back_up": (1, ()),
    "restore": (1, ("up",)),
}


def generate(seed):
    """Return the scenario of a seed: STEPS random steps, and CLEAN_UP."""
    generator = _Generator(seed)
    model = generator.model
    steps = generator.steps()
    files = {"out/status": "0\n", "note": "copied\n", "source/Dockerfile": f"FROM {BUSYBOX}\nENV BUILD=1\n"}
    return Scenario(f"seed/{seed}", "", model, files, [*steps, CLEAN_UP])


def _service(name, script, **keys):
    environment = {"NAME": name, "V": "0", "PROJECT": "$PROJECT"}
    return patched({}, {"plain": True, "command": ["sh", "-c", script], "environment": environment, **keys})


class _Generator:
    """Has a method for each of KINDS, which returns a step."""

    def __init__(self, seed):
        self.random = random.Random(seed)
        self.number = 0
        self.absent = None
        self.absent = self.pick("app", "app", "app", "task", "task", "task", None, None)
        self.owner = "task" if self.absent == "app" else "app"
        """The service whose image changes."""
        self.origin = self.pick(LOCAL, PULLED, BUILT)
        self.image = "$REMOTE" if self.origin == PULLED else "$IMAGE"
        self.version = VERSIONS[0]
        self.volume_key = "data"
        self.model = self._project()

    def pick(self, *choices):
        """Return one of the choices that do not name the absent service."""
        if self.absent:
            choices = [one for one in choices if self.absent not in re.findall("[a-z]+", str(one))]
        # Of the module's functions, only random() is guaranteed to repeat its results in other versions of Python.
        return choices[int(self.random.random() * len(choices))]

    def steps(self):
        weighted = [kind for kind, (weight, _) in KINDS.items() for _ in range(int(2 * weight))]
        steps = []
        kind = self.pick("up", "up", "up", "up", "up", "create", "restore")
        for number in range(1, STEPS + 1):
            self.number = number
            step = getattr(self, kind)()
            steps.append(("run", step) if isinstance(step, str) else step)
            _, successors = KINDS[kind]
            is_following = number == 1 or self.random.random() < FOLLOW_PROBABILITY
            kind = self.pick(*successors) if successors and is_following else self.pick(*weighted)
        return steps

    def _project(self):
        migration = {"task": {"condition": "service_completed_successfully"}}
        db = _service(
            "db",
            SERVER,
            container_name="$PROJECT-database",
            restart=self.pick(None, "always", "unless-stopped"),
            volumes=["data:/data"],
        )
        app = _service(
            "app",
            SERVER,
            image=self.image,
            restart=self.pick(None, "no", "unless-stopped"),
            volumes=self.pick([], ["data:/data:ro"], ["/anonymous"]),
            depends_on=self.pick(None, ["db"], migration, migration, migration),
        )
        task = _service(
            "task",
            TASK,
            image=self.image if self.owner == "task" else self.pick(BUSYBOX, self.image, self.image),
            restart=self.pick(None, "no"),
            volumes=["data:/data", "./out:/out"],
            depends_on=self.pick(None, None, ["db"]),
        )
        volume = self.pick({}, {}, {"name": "${PROJECT}_own"})
        services = {"db": db, "app": app, "task": task}
        services.pop(self.absent, None)
        if self.origin == BUILT:
            services[self.owner]["build"] = "source"
        return {"services": services, "volumes": {"data": volume}}

    @property
    def volume(self):
        """Docker's name for the volume that the file now has."""
        return self.model["volumes"][self.volume_key].get("name", f"${{PROJECT}}_{self.volume_key}")

    def _edit(self, changes):
        self.model = patched(self.model, changes)
        return "edit", changes

    def up(self):
        if self.number == 1:
            return "compose up -d"
        arguments = self.pick("app", "--wait db", "--no-deps app", "--force-recreate db", "--no-recreate", "-V app")
        return self.pick(*["compose up -d"] * 4, *[f"compose up -d {arguments}"] * 3, "twice compose up -d db")

    def up_task(self):
        arguments = self.pick("-d", "--no-deps", "--no-deps --exit-code-from task", "--exit-code-from task")
        return f"compose up {arguments} task"

    def create(self):
        return self.pick("compose create", "compose up --no-start", "compose create db")

    def stop(self):
        return self.pick("compose stop", "compose stop", "compose stop db", "compose stop app", "compose kill db")

    def start(self):
        return "compose " + self.pick("start", "start", "start db", "start task", "restart db", "restart app")

    def down(self):
        return "compose " + self.pick("down", "down", "down --volumes", "rm --force", "rm --force --stop db")

    def one_off(self):
        return self.pick(
            "compose run --rm -T task", ("out", "compose run --rm -T --no-deps app sh -c 'echo $V $BUILD'")
        )

    def write(self):
        program = self.pick("compose exec -T db", "docker exec $PROJECT-database")
        return f"{program} sh -c 'echo {self.number} >>/data/written'"

    def look(self):
        return "out", self.pick(
            "docker logs --tail 1 $PROJECT-database",
            "docker exec $PROJECT-database ls /data",
            "compose exec -T -u 1000 db id -u",
            "compose ps --all --format '{{.Service}} {{.State}}' | sort",
            "compose top db | grep -c 'while :'",
            "compose wait task >&2",
        )

    def copy(self):
        return self.pick(
            f"compose cp note db:/data/note-{self.number}",
            ("out", f"compose cp db:/data copy-{self.number} && ls copy-{self.number}"),
        )

    def edit_service(self):
        name = self.pick("db", "app", "task")
        return self._edit({"services": {name: {"environment": {"V": str(self.number)}}}})

    def edit_volume(self):
        """Rename the volume, rename its key, do only the latter, or declare it external."""
        old = self.volume_key
        other = f"data_{self.number}"
        self.volume_key, definition = self.pick(
            (old, {"name": f"${{PROJECT}}_{other}"}),
            (other, {}),
            (other, {"name": self.volume}),
            (old, {"name": self.volume, "external": True}),
        )
        changes = {"volumes": {old: None} | {self.volume_key: definition}}
        if self.volume_key != old:
            changes["services"] = {
                name: {"volumes": [mount.replace(f"{old}:/", f"{other}:/") for mount in service["volumes"]]}
                for name, service in self.model["services"].items()
            }
        return self._edit(changes)

    def task_status(self):
        return f"echo {self.pick(0, 3, 3)} >out/status"

    def new_image(self):
        self.version = self.pick(*(other for other in VERSIONS if other != self.version))
        retag = f"docker tag $IMAGE-{self.version} {self.image}"
        if self.origin == LOCAL:
            return retag
        if self.origin == PULLED:
            usual = ("push", {"Env": [f"BUILD={self.version}"]})
        else:
            usual = f"sed -i s/BUILD=.*/BUILD={self.version}/ source/Dockerfile"
        return self.pick(usual, usual, usual, retag)

    def fetch_image(self):
        users = [name for name, service in self.model["services"].items() if service.get("image") == self.image]
        pull = f"compose pull {' '.join(users)}"
        if self.origin == LOCAL:
            return self.pick(pull, "compose up -d --pull never")
        if self.origin == PULLED:
            return self.pick(pull, "docker pull $REMOTE", f"compose up -d --no-deps --pull always {self.owner}")
        return self.pick("compose build", "compose up -d --build", "docker build -t $IMAGE source", pull)

    def remove_volume(self):
        return self.pick("prune_volumes", f"docker volume rm {self.volume}")

    def back_up(self):
        return "out", f"on_volume {self.volume}:ro ls /v"

    def restore(self):
        return f"on_volume {self.volume} sh -c 'echo {self.number} >/v/restored'"
