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
PYTEST := PYTHONHASHSEED=0 $(BIN)/pytest --dist=loadgroup --no-loadscope-reorder --durations=10
SLOW_TESTS := tests/e2e tests/integration tests/conformance
FAST_TESTS := $(PYTEST) --numprocesses=$(JOBS) tests/unit tests/meta

.PHONY: up down setup check check-style check-types run-tests test test-long test-fast test-integration test-e2e test-apps test-reference test-reference-node test-vm bench docs
up:
	@.ci/setup up
	@$(BIN)/windlass up --allow-unisolated $(if $(STORE),--store '$(STORE)')
	@status=0; $(BIN)/windlass hello || status=$$?; $(BIN)/windlass doctor && exit $$status

down:
	@status=0; $(BIN)/windlass down || status=$$?; .ci/setup down; exit $$status

setup:
	@.ci/setup test

check: check-style check-types

check-style: setup
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .
	PYTHONPATH=tests/extensions $(BIN)/lint-imports

check-types: setup
	nice $(BIN)/mypy

# The first run compiles the tests, which every worker would otherwise do at the same time.
run-tests: setup
	@$(BIN)/pytest --collect-only >/dev/null || true  # the next runs report any error
	$(FAST_TESTS) -m 'not long'
	$(PYTEST) --numprocesses=$(JOBS) -m 'not long' $(SLOW_TESTS)

# mypy uses only one core, so the tests run beside it.
test: check-style
	@$(MAKE) --no-print-directory --jobs=2 --assume-old=setup check-types run-tests

test-long: setup
	$(PYTEST) --numprocesses=$(JOBS) -m long $(SLOW_TESTS) tests/unit tests/meta

test-fast:
	@.ci/setup venv
	$(FAST_TESTS)

test-integration: setup
	$(PYTEST) --numprocesses=$(JOBS) tests/integration tests/conformance

test-e2e: setup
	$(PYTEST) --numprocesses=$(JOBS) tests/e2e

test-apps: setup build/apps/root.tar build/apps/kubespawner/installed build/apps/torch
	@.ci/setup apps
	$(BIN)/pytest --tb=short --verbosity=1 --maxfail=3 tests/apps $(ARGS)

build/apps/root.tar: tests/apps/build-root.sh tests/apps/start-postgres examples/webapp/app/requirements.txt | setup
	@mkdir -p $(@D)
	tests/apps/build-root.sh $(BIN)/python examples/webapp/app/requirements.txt $@

build/apps/kubespawner/installed: tests/apps/kubespawner-requirements.txt | setup
	$(BIN)/python -m venv $(@D)
	$(@D)/bin/pip install --quiet --quiet --disable-pip-version-check --requirement $<
	@touch $@

build/apps/torch: | setup
	$(BIN)/pip download --quiet --quiet --disable-pip-version-check --only-binary=:all: --dest $@.new torch==2.13.0 numpy
	@mv $@.new $@

test-reference:
	@.ci/setup reference
	$(BIN)/python -m tests.reference $(ARGS)
	$(if $(ARGS),,$(BIN)/pytest tests/reference)
	$(if $(ARGS),,$(BIN)/python -m tests.reference.cel)
	$(if $(ARGS),,$(BIN)/python -m tests.reference.compose)
	$(if $(ARGS),,$(BIN)/python -m tests.reference.compose_behaviour --side compose --side docker --side process)
	$(if $(COMPOSE_FOLDERS),$(BIN)/python -m tests.reference.compose $(COMPOSE_FOLDERS))
	$(if $(ARGS),,$(BIN)/python -m tests.reference.node --node kubernetes --node docker --node containerd --node process)
	$(if $(ARGS),,$(BIN)/python -m tests.reference.csi)
	$(if $(ARGS),,$(BIN)/python -m tests.reference.devices)
	$(if $(ARGS),,$(BIN)/python -m tests.reference.claims --kubernetes)

test-reference-node:
	@.ci/setup reference
	$(BIN)/python -m tests.reference.node $(ARGS)

test-vm:
	@.ci/setup vm
	$(BIN)/pytest --tb=short tests/vm

docs:
	@.ci/setup venv
	$(BIN)/python -m tests.meta.reference
	$(BIN)/mkdocs build

bench: setup
	@.ci/setup reference
	$(BIN)/python bench/run.py

# Keeps the versions that still fit. ARGS=--upgrade or ARGS='--upgrade-package NAME' moves them.
# It does not run the set-up, which fails while the lock contradicts a requirement.
.PHONY: lock
lock:
	PATH="$(BIN):$$PATH" uv pip compile pyproject.toml --extra dev --group lock --universal --python-version 3.11 --refresh-package windlass \
		--quiet --no-python-downloads --no-annotate --custom-compile-command 'make lock' --output-file constraints.txt $(ARGS)
