# The member's image: the bundle and the production dependencies on a distroless base. No shell, no package manager,
# not root (65532), and nothing to write but the volume /data, so it runs with a read-only root and no capabilities.
#
#   docker build -t raftbase/member:dev -f member/Dockerfile .        (from the repository's root)
#
# The build stages produce only JavaScript, so they run on the builder's own platform and need no emulation.

# /app has the code of the npm package's dist/. Install scripts never run.
FROM --platform=${BUILDPLATFORM:-linux} node:26-trixie-slim AS build
WORKDIR /src
COPY package.json package-lock.json .npmrc ./
RUN npm ci --workspaces=false --ignore-scripts --no-audit --no-fund
COPY lib lib
COPY member member
RUN node member/package/bundle.ts dist \
 && for name in raftbase etcd etcdutl; do install -D -m 0755 member/image-command.js /commands/$name || exit 1; done

# One lock file covers both images; the dependencies in the operator's package.json are left out. member/s3 provides the
# S3 library, which only `raftbase backup` loads; Node.js runs its dist-cjs.
# The other packages are in the bundle too. They stay so that image scanners see their versions.
FROM --platform=${BUILDPLATFORM:-linux} node:26-trixie-slim AS dependencies
WORKDIR /app
COPY package.json package-lock.json .npmrc ./
COPY member/s3/package.json member/s3/
RUN npm ci --workspace=member/s3 --include-workspace-root --omit=dev --ignore-scripts --no-audit --no-fund \
 && find node_modules \( -name '*.d.ts' -o -name '*.d.mts' -o -name '*.d.cts' -o -name '*.map' -o -name '*.md' \) -delete \
 && rm -rf node_modules/@aws-sdk/*/dist-es node_modules/@aws-sdk/*/dist-types node_modules/@smithy/*/dist-es node_modules/@smithy/*/dist-types \
 && rm -rf package-lock.json .npmrc node_modules/.package-lock.json node_modules/raftbase-s3 \
 && mkdir /data

# A member runs once to fill the compile cache, which suits only this Node.js and the builder's architecture.
FROM --platform=${BUILDPLATFORM:-linux} gcr.io/distroless/nodejs26-debian13:nonroot AS cache
USER 0:0
COPY --from=build /src/dist /app
COPY --from=build /src/package.json /src/member/package/warm-up.js /commands/raftbase /app/
RUN ["/nodejs/bin/node", "/app/warm-up.js", "/app/raftbase"]

FROM gcr.io/distroless/nodejs26-debian13:nonroot
ARG VERSION=dev
ARG REVISION=unknown
LABEL org.opencontainers.image.title="raftbase member" \
      org.opencontainers.image.description="One member of a raftbase cluster: an embedded Raft store" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="${VERSION}" \
      org.opencontainers.image.revision="${REVISION}"
WORKDIR /app
COPY --from=dependencies --chown=65532:65532 /data /data
COPY LICENSE /app/LICENSE
COPY --from=dependencies /app /app
COPY --from=build /src/dist /app
COPY --from=cache /app/code-cache /app/code-cache
# These commands serve `kubectl exec`, and manifests that were made for etcd.
COPY --from=build /commands/ /usr/local/bin/
ENV NODE_ENV=production \
    MALLOC_ARENA_MAX=1 \
    RAFTBASE_GIT_SHA=${REVISION} \
    RAFTBASE_DATA_DIR=/data
USER 65532:65532
VOLUME /data
EXPOSE 2379 2380 8080
STOPSIGNAL SIGTERM
# This checks readiness: the member knows a leader and can serve. Docker only reports the result and restarts nothing.
HEALTHCHECK --interval=5s --timeout=3s --start-period=20s --retries=3 \
  CMD ["/nodejs/bin/node", "-e", "fetch(process.env.RAFTBASE_READY_URL ?? 'http://127.0.0.1:8080/readyz').then((r) => process.exit(r.ok ? 0 : 1), () => process.exit(1))"]
ENTRYPOINT ["/nodejs/bin/node", "--max-semi-space-size=8", "--no-parallel-scavenge", "--no-allocation-site-pretenuring", "--heap-growing-percent=100", "--no-memory-reducer", "--external-memory-accounted-in-global-limit", "--expose-gc", "/app/member/src/entry.js"]
