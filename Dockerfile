# syntax=docker/dockerfile:1
# A distroless image: no shell, no tool but cat, stat and prlimit, not root.
#
#     docker build --build-arg DYNOMITE_COMMIT=$(git rev-parse HEAD) --tag dynomite .
#
# The build stage runs on the platform of the builder and cross-compiles, which needs no emulation.
FROM --platform=$BUILDPLATFORM denoland/deno:debian-2.9.10 AS build
WORKDIR /src
COPY deno.json deno.lock main.ts mod.ts ./
COPY core core
COPY protocols protocols
COPY gossip gossip
COPY conf conf
ARG TARGETARCH
ARG DYNOMITE_COMMIT
ARG OTEL_DENO
RUN deno task compile /out/dynomite "linux-$(echo "$TARGETARCH" | sed s/amd64/x64/)" && mkdir /out/data

FROM gcr.io/distroless/cc-debian13:nonroot
LABEL org.opencontainers.image.title="dynomite" \
  org.opencontainers.image.description="Replication across racks and datacenters for Redis, Memcached or an embedded engine" \
  org.opencontainers.image.licenses="Apache-2.0"
COPY --from=build /out/dynomite /usr/local/bin/dynomite
COPY --from=build --chown=65532:65532 /out/data /var/lib/dynomite
# With these and their libraries, the node finds its memory limit, tells a crash from a power failure, and raises its
# limit of open files.
COPY --from=debian:13-slim /usr/bin/cat /usr/bin/cat
COPY --from=debian:13-slim /usr/bin/stat /usr/bin/stat
COPY --from=debian:13-slim /usr/bin/prlimit /usr/bin/prlimit
COPY --from=debian:13-slim /usr/lib/*-linux-gnu/libselinux.so.1 /usr/lib/libselinux.so.1
COPY --from=debian:13-slim /usr/lib/*-linux-gnu/libpcre2-8.so.0.* /usr/lib/libpcre2-8.so.0
COPY --from=debian:13-slim /usr/lib/*-linux-gnu/libsmartcols.so.1.* /usr/lib/libsmartcols.so.1
COPY conf/deploy/container.yml /etc/dynomite/dynomite.yml
# Flags and variables add to this file. The health check and other commands read it, too.
ENV DYNOMITE_CONF_FILE=/etc/dynomite/dynomite.yml
# Limits the heap to half of the container's memory, and buffers to half of the heap.
ENV DENO_USE_CGROUPS=1
# Keeps latency even with more than 128 busy clients (see docs/operate/sizing.md).
ENV DENO_TOKIO_MAX_IO_EVENTS_PER_TICK=128
# Lets an idle node return the memory of a burst.
ENV DENO_USR2_MEMORY_TRIM=1
USER 65532:65532
WORKDIR /var/lib/dynomite
VOLUME /var/lib/dynomite
# Clients, other nodes, statistics, cluster clients.
EXPOSE 8102 8101 22222 18102
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=10s --timeout=5s --start-period=30s --retries=3 \
  CMD ["/usr/local/bin/dynomite", "healthcheck"]
ENTRYPOINT ["/usr/local/bin/dynomite"]
