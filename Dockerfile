# A cluster of one node in a privileged container. See docs/start/laptops.md.
# BASE is Debian 12 or later with `python3.14` on its PATH, for amd64 or arm64.
ARG BASE=python:3.14-slim-trixie

FROM $BASE AS system
RUN apt-get update \
    && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends \
        busybox-static ca-certificates iproute2 libnginx-mod-http-lua libstdc++6 mount netbase nftables nginx tini \
    && rm -rf /var/lib/apt/lists/*

FROM system AS build
RUN python3.14 -m venv /opt/windlass
COPY . /source
# An isolated build would ignore the lock.
RUN /opt/windlass/bin/pip install --no-cache-dir --constraint /source/constraints.txt setuptools \
    && /opt/windlass/bin/pip install --no-cache-dir --constraint /source/constraints.txt --no-build-isolation /source

FROM system
COPY --from=build /opt/windlass /opt/windlass
COPY container/*.py /opt/container/
RUN chmod 755 /opt/container/*.py \
    && ln -s /opt/container/host_kubeconfig.py /usr/local/bin/host-kubeconfig \
    && ln -s /opt/windlass/bin/windlass /usr/local/bin/windlass
# Containers' root file systems are overlays, which cannot be stored on Docker's own overlay.
VOLUME /var/lib/windlass
EXPOSE 6443
# tini reaps the daemons that Windlass detaches. Arguments are options of `windlass up`.
ENTRYPOINT ["tini", "--", "/opt/container/entry_point.py"]
