# The add-ons from PyPI. Each folder is copied into an image of build/apps/root.tar, which has this system's Python.
# That Python installs them, so that the wheels and the bytecode fit it.
PYTHON_ADDONS := jupyterhub dagster prefect

.PHONY: python-addons
python-addons: $(PYTHON_ADDONS:%=build/apps/pypi/%/installed)

build/apps/pypi/%/installed: tests/apps/addons/%/requirements.txt | setup-long
	rm -rf $(@D)
	umask 022 && $(BIN)/pip --python /usr/bin/python3 install --quiet --quiet --disable-pip-version-check \
		--only-binary=:all: --no-deps --target $(@D) --requirement $<
	@touch $@
