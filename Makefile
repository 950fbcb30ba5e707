# `make up` and `make test` do all the set-up they need. VENV, PYTHON and STORE may be set from outside.
VENV ?= .venv
export VENV STORE
BIN := $(VENV)/bin
# Without bytecode files, every test worker compiles all tests again.
unexport PYTHONDONTWRITEBYTECODE

# The tests are limited by CPU. More workers gain no time, and make tests with leases and timeouts fail.
CORES := $(shell getconf _NPROCESSORS_ONLN)
JOBS ?= $(shell echo $$(( $(CORES) < 8 ? $(CORES) + 1 : 8 )))
# A fixed order of sets gives the randomized tests the same examples in every run.
PYTEST := PYTHONHASHSEED=0 $(BIN)/pytest --dist=loadgroup --no-loadscope-reorder --continue-on-collection-errors --durations=10
PARALLEL_PYTEST := $(PYTEST) --numprocesses=$(JOBS)
# The tests' clusters and images do not fit into a /tmp that is in memory.
ifeq ($(TMPDIR)$(shell stat --file-system --format=%T /tmp 2>/dev/null),tmpfs)
test test-% run-tests: export TMPDIR := /var/tmp
endif

REFERENCE_PARTS := $(addprefix test-reference-,api suites cel compose compose-behaviour compose-sequences nodes csi devices claims)
PARTS ?= test-repetitions test-upgrades test-automation test-apps test-simulation test-sequences test-replicated-files test-accidents test-release-sequences $(REFERENCE_PARTS) test-vm

.PHONY: up down setup setup-venv setup-long setup-reference check check-style check-lint check-format check-imports check-types
.PHONY: run-tests test test-long test-release test-fast test-integration test-e2e test-costs test-repetitions test-upgrades
.PHONY: test-postgres test-stalls
.PHONY: test-automation test-apps test-simulation test-sequences test-replicated-files test-accidents test-release-sequences test-reference $(REFERENCE_PARTS) test-reference-node test-vm bench docs
up:
	@.ci/setup up
	@$(BIN)/windlass up --allow-unisolated $(if $(STORE),--store '$(STORE)')
	@status=0; $(BIN)/windlass hello || status=$$?; $(BIN)/windlass doctor && exit $$status
	@printf '\nTo use the command: export PATH="%s:$$PATH"\nTo stop everything: make down\n' "$$(cd $(BIN) && pwd)"

down:
	@status=0; $(BIN)/windlass down || status=$$?; .ci/setup down; exit $$status

setup:
	@.ci/setup test

setup-venv setup-long setup-reference:
	@.ci/setup $(@:setup-%=%)

check: check-style check-types

check-style: check-lint check-format check-imports

check-lint: setup-venv
	$(BIN)/ruff check .

check-format: setup-venv
	$(BIN)/ruff format --check .

check-imports: setup-venv
	$(BIN)/python -m tests.meta.import_contracts

check-types: setup-venv
	$(BIN)/mypy

# The first run compiles the tests, which every worker would otherwise do at the same time.
run-tests: setup
	@$(BIN)/pytest --collect-only -m quick >/dev/null || true  # the next run reports any error
	$(PARALLEL_PYTEST) -m quick

# The checks use only one core, so the tests run beside them.
test: setup
	@$(MAKE) --no-print-directory --keep-going --jobs=2 --assume-old=setup --assume-old=setup-venv run-tests check

test-long: setup-long
	$(PARALLEL_PYTEST) -m 'long and not release'

test-release:
	@.ci/parts $(PARTS)

test-fast: setup-venv
	$(PARALLEL_PYTEST) tests/unit tests/meta

test-integration: setup-long
	$(PARALLEL_PYTEST) tests/integration tests/conformance

test-e2e: setup-long
	$(PARALLEL_PYTEST) tests/e2e

test-costs: setup-long
	$(PARALLEL_PYTEST) -p tests.levels.measure tests/unit tests/meta

test-stalls: setup-long
	rm -f build/stalls.jsonl
	WINDLASS_STALLS=build/stalls.jsonl $(PARALLEL_PYTEST) tests/integration tests/e2e

# Here, each command starts its own interpreter, as it does for users.
test-repetitions: setup-long
	WINDLASS_FORK_SERVER=0 $(PARALLEL_PYTEST) -m release $(ARGS)

test-upgrades: setup-long setup-reference
	$(BIN)/pytest tests/reference/upgrade $(ARGS)

test-automation: setup-long
	$(BIN)/pytest tests/reference/automation $(ARGS)

test-apps: setup-long build/apps/root.tar build/apps/kubespawner/installed build/apps/torch python-addons
	@.ci/setup apps
	$(BIN)/pytest --tb=short --verbosity=1 tests/apps $(ARGS)

build/apps/root.tar: tests/apps/build-root.sh tests/apps/start-postgres examples/webapp/app/requirements.txt | setup-long
	@mkdir -p $(@D)
	tests/apps/build-root.sh $(BIN)/python examples/webapp/app/requirements.txt $@

build/apps/kubespawner/installed: tests/apps/kubespawner-requirements.txt | setup-long
	$(BIN)/python -m venv $(@D)
	$(@D)/bin/pip install --quiet --quiet --disable-pip-version-check --requirement $<
	@touch $@

build/apps/torch: | setup-long
	$(BIN)/pip download --quiet --quiet --disable-pip-version-check --only-binary=:all: --dest $@.new torch==2.13.0 numpy
	@mv $@.new $@

include tests/apps/addons/python.mk

test-simulation: setup-long
	$(BIN)/pytest --tb=short --verbosity=1 tests/simulation/test_sequences.py $(ARGS)

test-sequences: setup-long
	@.ci/setup sequences
	$(BIN)/pytest --tb=short --verbosity=1 tests/simulation/test_storage_servers.py tests/simulation/test_file_sequences.py $(ARGS)

test-postgres: setup-long
	@.ci/setup sequences
	$(BIN)/pytest --tb=short --verbosity=1 tests/simulation/test_postgres*.py tests/simulation/test_replication_on_docker.py $(ARGS)

test-replicated-files: setup-long
	@.ci/setup sequences
	$(BIN)/pytest --tb=short --verbosity=1 tests/simulation/test_replicated_files.py tests/simulation/test_machine_loss_guide.py $(ARGS)

test-accidents: setup-long
	$(BIN)/pytest --tb=short --verbosity=1 tests/simulation/test_accidents.py $(ARGS)

test-release-sequences: setup-long
	$(BIN)/pytest --tb=short --verbosity=1 tests/simulation/test_releases.py $(ARGS)

test-reference:
	@.ci/parts $(if $(ARGS),test-reference-api,$(REFERENCE_PARTS) test-upgrades)

test-reference-api: setup-reference
	$(BIN)/python -m tests.reference $(ARGS)

test-reference-suites: setup-long setup-reference
	$(BIN)/pytest tests/reference --ignore=tests/reference/upgrade --ignore=tests/reference/automation $(ARGS)

test-reference-cel test-reference-csi test-reference-devices test-reference-node: setup-reference
	$(BIN)/python -m tests.reference.$(@:test-reference-%=%) $(ARGS)

test-reference-compose: setup-reference
	$(BIN)/python -m tests.reference.compose
	$(if $(COMPOSE_FOLDERS),$(BIN)/python -m tests.reference.compose $(COMPOSE_FOLDERS))

test-reference-compose-behaviour: setup-long setup-reference
	$(BIN)/python -m tests.reference.compose_behaviour --side compose --side docker --side process

test-reference-compose-sequences: setup-long setup-reference
	$(BIN)/python -m tests.reference.compose_behaviour.sequences $(ARGS)

test-reference-nodes: setup-reference
	$(BIN)/python -m tests.reference.node --node kubernetes --node docker --node containerd --node process

test-reference-claims: setup-reference
	$(BIN)/python -m tests.reference.claims --kubernetes

.PHONY: test-conformance
test-conformance: setup-long
	$(if $(E2E_TEST),,$(error Give the path of Kubernetes' e2e.test, as in: make test-conformance E2E_TEST=bin/e2e.test))
	$(BIN)/python -m tests.reference.conformance $(E2E_TEST) $(ARGS)

test-vm:
	@.ci/setup vm
	$(BIN)/pytest --tb=short tests/vm

docs:
	@.ci/setup venv
	$(BIN)/python -m tests.meta.typed_objects
	$(BIN)/python -m tests.meta.reference
	$(BIN)/mkdocs build

bench: setup-long setup-reference build/apps/root.tar build/apps/torch
	@.ci/setup bench
	$(BIN)/python bench/run.py

# Keeps the versions that still fit. ARGS=--upgrade or ARGS='--upgrade-package NAME' moves them.
# It does not run the set-up, which fails while the lock contradicts a requirement.
.PHONY: lock
lock:
	PATH="$(BIN):$$PATH" uv pip compile pyproject.toml --extra dev --group lock --universal --python-version 3.14 --refresh-package windlass-orchestrator \
		--quiet --no-python-downloads --no-annotate --custom-compile-command 'make lock' --output-file constraints.txt $(ARGS)
