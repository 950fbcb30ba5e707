name: release

on:
  release:
    types: [published]
  workflow_dispatch: # builds and checks, but does not publish

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - name: Build and check every distribution
        run: |
          python -m pip install build twine
          python -m build --outdir dist/orchestrator
          for folder in core plugins/addons/*; do
            python -m build --outdir "dist/${folder##*/}" "$folder"
          done
          python -m twine check --strict dist/*/*
      - name: Install the published ones into an empty environment
        run: |
          python -m venv "$RUNNER_TEMP/venv"
          "$RUNNER_TEMP/venv/bin/pip" install --constraint constraints.txt dist/{orchestrator,dns,garage,notify,pools,postgres}/*.whl
          "$RUNNER_TEMP/venv/bin/windlass" plugins check
      - name: Compare the tag with the version
        if: github.event_name == 'release'
        run: |
          if ! ls dist/orchestrator/*-"${GITHUB_REF_NAME#v}".tar.gz; then
            echo "::error::The tag $GITHUB_REF_NAME is not the version in core/windlass/version.py."
            exit 1
          fi
      - uses: actions/upload-artifact@v4
        with:
          name: dist
          path: dist

  # Only this job may publish, so it runs none of the project's code. The core and the built-in add-ons are not
  # published, because windlass-orchestrator has their files.
  publish:
    if: github.event_name == 'release'
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    strategy:
      max-parallel: 1 # the extensions depend on the first one
      matrix:
        project: [orchestrator, dns, garage, notify, pools, postgres]
    environment: pypi-${{ matrix.project }}
    permissions:
      id-token: write # for trusted publishing, which needs no stored token
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: dist
          path: dist
      - uses: pypa/gh-action-pypi-publish@release/v1
        with:
          packages-dir: dist/${{ matrix.project }}
          skip-existing: true # an extension has its own version, which not every release raises
