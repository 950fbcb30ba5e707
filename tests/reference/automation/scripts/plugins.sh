# A platform team checks a plugin file, loads it into the cluster, and unloads it.
# Manual: README.md, extend/tutorial.md, extend/plugins.md
source "$(dirname "$0")/observe.sh"

# The cluster remembers this directory, so it must outlive the script.
mkdir plugins broken
cat >plugins/creator.py <<'PYTHON'
from windlass import DriverRegistration, hookimpl


class Creator:
    def admit(self, request):
        if request.kind == "Namespace" and request.operation == "CREATE":
            request.obj["metadata"].setdefault("annotations", {})["creator"] = request.user.name

    def validate(self, request):
        pass


class Greeting:
    async def on_get(self, req, resp):
        resp.media = {"hello": req.context.user.name}


@hookimpl
def register_admission_plugins():
    return [DriverRegistration("Creator", lambda context: Creator())]


@hookimpl
def register_routes():
    return [DriverRegistration("greeting", lambda context: {"/greeting": Greeting()})]
PYTHON
echo 'raise RuntimeError("a mistake")' >broken/faulty.py
printf '[plugins]\nno_such_key = 1\n' >broken.toml

exits 0 'windlass plugins check --plugins-dir plugins'
exits 1 'windlass plugins check --plugins-dir broken'
exits 1 'windlass plugins check --config broken.toml'
shows 'windlass plugins info creator --plugins-dir plugins | grep -E "^(Name|State|Hooks|Drivers):" | tr -s " "'
shows 'windlass plugins info faulty --plugins-dir broken | grep ^State: | tr -s " "; true'
exits 1 'windlass plugins info absent'

prints $'restarted apiserver\nrestarted manager\nrestarted hostagent' 'windlass restart --plugins-dir plugins'
prints 'namespace/blog created' 'windlass create namespace blog'
prints $'NAME   CREATOR\nblog   admin' \
  'windlass get namespace blog -o custom-columns=NAME:.metadata.name,CREATOR:.metadata.annotations.creator'
prints admin 'windlass get --raw /greeting | jq -r .hello'
shows 'windlass plugins list | grep -m1 "^creator " | tr -s " "; true'
exits 0 'windlass plugins list -o json | jq -e "[.. | objects | select(.name == \"creator\")] | length > 0"'

exits 0 'windlass plugins new --type scheduler cheapest'
exits 0 'ls cheapest/pyproject.toml cheapest/windlass_cheapest/plugin.py cheapest/tests/test_plugin.py'

rm plugins/creator.py
prints 'restarted apiserver' 'windlass restart apiserver'
exits 1 'windlass get --raw /greeting'
exits 0 'windlass restart'
