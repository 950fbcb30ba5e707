"""Join the files of a project into one model in long syntax: overrides, `include` and `extends`.

Models share their unchanged parts, so no function here changes one in place.
"""

import posixpath
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from windlass.documents import Document
from windlass_compose.loading.documents import Evaluation, File, Resets, parse_file
from windlass_compose.loading.dotenv import read_variables
from windlass_compose.loading.session import InvalidKeyError, Keys, Session, blaming, shown
from windlass_compose.loading.shapes import Context, Listed
from windlass_compose.loading.specification import PROJECT, RESOURCE_KINDS, SERVICE

Model = dict[str, Any]
_MAX_CHAIN = 32
"""The longest chain of files that include each other, or of services that extend each other."""


@dataclass(frozen=True, slots=True)
class _Layer:
    """One document in long syntax."""

    path: str
    model: Model
    resets: Resets


@dataclass(slots=True)
class Assembler:
    """Assembles a project, or one that it includes."""

    session: Session
    directory: str
    variables: dict[str, str]
    included_by: tuple[str, ...] = ()
    _extended_files: dict[str, _Layer] = field(default_factory=dict)

    def assemble(self, files: Sequence[File]) -> Model:
        """Return the merged model of the files. Raises ComposeError."""
        model: Model = {}
        for file in files:
            for document in file.documents:
                layer = self._read(file, document, self.directory)
                origin = (file.name, document.position)
                with self.session.locating(origin):
                    layer = self._with_includes(layer)
                self.session.documents.append(origin)
                with self.session.locating():
                    model = PROJECT.merge(_without(model, layer.resets), self._with_extends(layer))
                    self._charge_copy(model, ())
                    PROJECT.check(model, ())
        return self._with_local_defaults(model)

    def _read(self, file: File, document: Document, directory: str) -> _Layer:
        evaluation = Evaluation(self.variables, self.session)
        with self.session.locating((file.name, document.position)):
            written = evaluation.value(document.value, document.position)
            model = PROJECT.read(written, (), Context(self.session, directory))
            if "services" in model and model["services"] is None:
                raise InvalidKeyError(("services",), "has no value; add a service or remove the key")
        return _Layer(file.path, model, evaluation.resets)

    def _open(self, path: str, keys: Keys) -> File:
        with blaming(keys):
            content = self.session.read(path) or b""
        return parse_file(path, self.session.name_of(path), content, self.session)

    def _charge_copy(self, value: Model, keys: Keys) -> None:
        """Count the work on a value that was parsed once and is used again."""
        with blaming(keys):
            self.session.charge_copy(len(repr(value)))

    def _with_includes(self, layer: _Layer) -> _Layer:
        model = dict(layer.model)
        for index, include in enumerate(model.pop("include", None) or ()):
            keys = ("include", index)
            PROJECT.member("include").member(index).check(include, keys)
            included = _without(self._included(include, keys, layer.path), layer.resets)
            for kind in ("services", *RESOURCE_KINDS):
                if included.get(kind):
                    model[kind] = PROJECT.member(kind).merge(included[kind], model.get(kind))
        return _Layer(layer.path, model, layer.resets)

    def _included(self, include: Model, keys: Keys, includer: str) -> Model:
        paths = include.get("path")
        if not paths:
            return {}
        chain = (*self.included_by, includer)
        if paths[0] in chain or len(chain) > _MAX_CHAIN:
            names = " -> ".join(map(self.session.name_of, (*chain, paths[0])))
            raise InvalidKeyError(
                keys, f"the files include each other, or nest too deeply: {names}; remove one `include`"
            )
        files = [self._open(path, keys) for path in paths]
        directory = include.get("project_directory") or posixpath.dirname(paths[0])
        env_files = include.get("env_file")
        own_variables: dict[str, str] = {}
        with blaming(keys):
            for path in env_files or [f"{directory}/.env"]:
                read_variables(path, own_variables, self.variables, self.session, required=bool(env_files))
        variables = own_variables | self.variables
        model = Assembler(self.session, directory, variables, chain).assemble(files)
        return _with_inherited_variables(model, variables, self.session)

    def _with_extends(self, layer: _Layer) -> Model:
        services = layer.model.get("services")
        if not services:
            return layer.model
        return layer.model | {"services": {name: self._extended(layer, name, ()) for name in services}}

    def _extended(self, layer: _Layer, name: str, chain: tuple[tuple[str, str], ...]) -> Model | None:
        """Return a service merged onto the one that it extends."""
        service: Model | None = layer.model["services"][name]
        if service is None or "extends" not in service:
            return service
        keys = ("services", name, "extends")
        if (layer.path, name) in chain or len(chain) > _MAX_CHAIN:
            raise InvalidKeyError(keys, "the services extend each other, or nest too deeply; remove one `extends`")
        extends = service["extends"] or {}
        if not extends.get("service"):
            raise InvalidKeyError(keys, "the key `service` is missing; name the service to extend")
        other = self._extended_file(extends["file"], (*keys, "file")) if extends.get("file") else layer
        if extends["service"] not in (other.model.get("services") or {}):
            problem = f"{self.session.name_of(other.path)} has no service {shown(extends['service'])}"
            raise InvalidKeyError(keys, f"{problem}; correct the name, or set `file`")
        inherited = self._extended(other, extends["service"], (*chain, (layer.path, name))) or {}
        self._charge_copy(inherited, keys)
        resets = (layer.resets.get("services") or {}).get(name) or {}
        merged: Model = SERVICE.merge(_without(inherited, resets), service)
        return _without(merged, {"extends": None})

    def _extended_file(self, path: str, keys: Keys) -> _Layer:
        if path not in self._extended_files:
            file = self._open(path, keys)
            merged = _Layer(path, {}, {})
            for document in file.documents:
                # Only the services are used, and Compose does not validate the rest.
                members = document.position.members or {}
                position = document.position._replace(
                    members={key: members[key] for key in members.keys() & {"services"}}
                )
                layer = self._read(file, document._replace(position=position), posixpath.dirname(path))
                merged = _Layer(path, PROJECT.merge(_without(merged.model, layer.resets), layer.model), layer.resets)
                self.session.documents.insert(0, (file.name, position))
            self._extended_files[path] = merged
        return self._extended_files[path]

    def _with_local_defaults(self, model: Model) -> Model:
        """Add the paths that depend on the merged keys, while the project's directory is known."""
        context = Context(self.session, self.directory)
        services = dict(model.get("services", {}))
        for name, service in services.items():
            if "build" in service:
                services[name] = service | {"build": {"context": context.absolute(".")} | service["build"]}
        volumes = dict(model.get("volumes", {}))
        for name, volume in volumes.items():
            options = (volume or {}).get("driver_opts", {})
            if options.get("o") == "bind" and "device" in options and volume.get("driver") == "local":
                volumes[name] = volume | {"driver_opts": options | {"device": context.absolute(options["device"])}}
        return model | {"services": services, "volumes": volumes}


def _without(model: Model, resets: Resets) -> Model:
    """Return a model without the given keys."""
    kept = {key: value for key, value in model.items() if resets.get(key, {}) is not None}
    for key, value in kept.items():
        inner = resets.get(key)
        if inner and isinstance(value, dict) and not isinstance(value, Listed):
            kept[key] = _without(value, inner)
    return kept


def _with_inherited_variables(model: Model, variables: Mapping[str, str], session: Session) -> Model:
    """Give the variables that an included project names without a value the values from its own `.env`."""
    services = dict(model.get("services", {}))
    for name, service in services.items():
        environment = service.get("environment")
        if environment:
            inherited = {key: variables.get(key) for key, value in environment.items() if value is None}
            services[name] = service | {"environment": environment | inherited}
    for resource in (*model.get("secrets", {}).values(), *model.get("configs", {}).values()):
        name = resource.get("environment")
        if name in variables:
            session.included_variables.setdefault(name, variables[name])
    return model | {"services": services}
