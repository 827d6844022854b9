# The operator's image: compiled sources and what they import on a distroless base. No shell, no package manager, not
# root (65532), and nothing to write, so it runs with a read-only root and no capabilities.
#
#   docker build -t raftbase/operator:dev -f operator/Dockerfile .      (from the repository's root)

# Types are erased and nothing else: the layout below /app is the repository's. Install scripts never run.
FROM node:24-trixie-slim AS build
WORKDIR /src
COPY package.json package-lock.json .npmrc ./
RUN npm ci --workspaces=false --ignore-scripts --no-audit --no-fund
COPY tsconfig.json tsconfig.build.json ./
COPY lib lib
COPY operator operator
RUN node node_modules/typescript/bin/tsc -p tsconfig.build.json --outDir /app --declaration false --sourceMap false

# The packages of both images are locked in one file; only those of the operator's package.json come in.
FROM node:24-trixie-slim AS dependencies
WORKDIR /app
COPY package.json package-lock.json .npmrc ./
COPY operator/package.json operator/
RUN npm ci --workspace=operator --omit=dev --ignore-scripts --no-audit --no-fund \
 && find node_modules \( -name '*.d.ts' -o -name '*.d.mts' -o -name '*.d.cts' -o -name '*.map' -o -name '*.md' \) -delete \
 && rm -rf package-lock.json .npmrc node_modules/.package-lock.json node_modules/@types node_modules/raftbase-operator

FROM gcr.io/distroless/nodejs24-debian13:nonroot
ARG VERSION=dev
ARG REVISION=unknown
LABEL org.opencontainers.image.title="raftbase operator" \
      org.opencontainers.image.description="Runs raftbase clusters on Kubernetes" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="${VERSION}" \
      org.opencontainers.image.revision="${REVISION}"
WORKDIR /app
COPY LICENSE /app/LICENSE
COPY --from=dependencies /app /app
COPY --from=build /app /app
ENV NODE_ENV=production \
    MALLOC_ARENA_MAX=1 \
    RAFTBASE_GIT_SHA=${REVISION}
USER 65532:65532
EXPOSE 8080
STOPSIGNAL SIGTERM
ENTRYPOINT ["/nodejs/bin/node", "--max-semi-space-size=2", "--heap-growing-percent=100", "/app/operator/src/entry.js"]
