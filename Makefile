# The targets for contributors and CI; `make help` lists them. They run on the Node.js that package.json pins and
# npm installs, so only make, git and npm must be installed beforehand.

.DEFAULT_GOAL := help
SHELL := /bin/sh
MAKEFLAGS += --no-print-directory

# With NODE=26.1.0, tests run on the oldest Node.js that raftbase supports, which npm also installs.
LOCKED_NODE := node_modules/.bin/node
NODE := 26
export PATH := $(CURDIR)/node_modules/.bin:$(PATH)
ifeq ($(NODE),26.1.0)
OTHER_NODE := node_modules/.cache/node-$(NODE)/node_modules/.bin/node
export PATH := $(CURDIR)/$(dir $(OTHER_NODE)):$(PATH)
else ifneq ($(NODE),26)
$(error NODE=$(NODE) is not a Node.js that raftbase is tested on: use 26.1.0 or 26)
endif

MEMBERS ?= 3
# The directory for build artifacts.
DIST ?= dist
# The version in package.json. It is the images' tag, which the chart and spec.version refer to.
VERSION := $(shell sed -n 's/^  "version": "\(.*\)",/\1/p' package.json)
MEMBER_IMAGE ?= raftbase/member:$(VERSION)
OPERATOR_IMAGE ?= raftbase/operator:$(VERSION)
# This stamp is newer than package-lock.json exactly when node_modules matches the lock file.
INSTALLED := node_modules/.install-stamp
# Keyv's test suite declares sqlite3, a native build that it never imports, and npm cannot omit a dependency. So `make install`
# unpacks the suite alone, and package.json has what it does import: bignumber.js, json-bigint and timekeeper.
KEYV_SUITE := node_modules/.keyv-test-suite
KEYV_SUITE_VERSION := 2.1.2
KEYV_SUITE_INTEGRITY := sha512-3DizJxnIx4OSDSYsGoY8Z4KYYmYGfz97D/0AwPd2sMYTcdKcfumXCKBo4YAYgS32uFJRvqs8HUFHyg8noJ8AGA==
# Clients in other languages, prepared for their test.
CLIENTS := node_modules/.cache/raftbase-clients

# The oldest Kubernetes that the chart accepts, and the tests that use a real API server. That version refuses the CRDs of
# 0.2.0 and 0.3.0, so it cannot test an upgrade from them.
OLDEST_KUBERNETES := $(shell sed -n 's/^kubeVersion: ">=\(1\.[0-9]*\).*/\1/p' charts/raftbase-operator/Chart.yaml)
API_SERVER_TESTS = $(shell git grep -l hasApiServer -- $(foreach folder,charts operator,'test/$(folder)/*.process.test.ts') \
  ':!*/definition-upgrade.*')
# CI repeats only those in which the server validates our CRDs and the chart.
VALIDATION_TESTS := $(addsuffix .process.test.ts,test/charts/installed test/operator/crd)
# TITLES=all also runs the tests whose titles say [nightly].
TITLE_FILTER := $(if $(filter all,$(TITLES)),--testNamePattern=.)
QUICK_TESTS = $(or $(TESTS),--project unit --project isolated --project smoke)

# Invalid arguments of `make run` are refused before anything is installed or started.
ifneq ($(filter run,$(MAKECMDGOALS)),)
ifeq ($(filter $(MEMBERS),1 3 5),)
$(error MEMBERS=$(MEMBERS) is not a number of members: use 1, 3 or 5)
endif
endif

##@ Start

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^##@ / { printf "\n%s\n", substr($$0, 5) } /^[a-z0-9-]+:.*## / { printf "  make %-22s %s\n", $$1, $$2 }' $(firstword $(MAKEFILE_LIST))

.PHONY: install
install: $(INSTALLED) ## install Node.js 26 and the dependencies (only when the lock file has changed)

$(INSTALLED): package-lock.json
	@command -v npm >/dev/null || { echo 'npm is missing: install Node.js 26' >&2; exit 1; }
	@npm ci --loglevel=error --no-audit --no-fund >/dev/null
	@case "$$($(LOCKED_NODE) --version 2>&1)" in \
	  v26.*) ;; \
	  *) echo 'npm did not install Node.js 26: its install scripts must be allowed (npm config get ignore-scripts)' >&2; exit 1 ;; \
	esac
	@mkdir -p $(KEYV_SUITE)
	@npm pack --json --pack-destination $(KEYV_SUITE) @keyv/test-suite@$(KEYV_SUITE_VERSION) | grep -F '$(KEYV_SUITE_INTEGRITY)' >/dev/null || \
	  { echo 'npm did not fetch @keyv/test-suite with the checksum KEYV_SUITE_INTEGRITY: check its registry' >&2; exit 1; }
	@tar -xzf $(KEYV_SUITE)/keyv-test-suite-$(KEYV_SUITE_VERSION).tgz --strip-components=1 -C $(KEYV_SUITE)
	@ln -sf ../../member/raftbase.js node_modules/.bin/raftbase
	@touch $@

ifdef OTHER_NODE
$(OTHER_NODE): $(INSTALLED)
	@mkdir -p $(@D)/../..
	@echo '{ "private": true, "allowScripts": { "node": true } }' >$(@D)/../../package.json
	@npm install --prefix $(@D)/../.. --loglevel=error --no-audit --no-fund node@$(NODE) >/dev/null
	@touch $@
endif

.PHONY: run
run: $(INSTALLED) ## start a cluster on this machine; MEMBERS=1, 3 or 5
	@exec $(LOCKED_NODE) member/raftbase.js dev --members $(MEMBERS)

# Every command names the demo's context, so that none can reach another cluster of the user's.
DEMO := raftbase-demo
DEMO_KUBECTL := kubectl --context kind-$(DEMO)

.PHONY: demo demo-clean
demo: ## run examples/job-queue under the operator on a kind cluster; needs docker, kind, kubectl and helm
	@for tool in docker kind kubectl helm; do command -v $$tool >/dev/null || { echo "make $@: install $$tool" >&2; exit 1; }; done
	@$(MAKE) images example-image
	@if kind get clusters 2>/dev/null | grep -qx $(DEMO); then kind export kubeconfig --name $(DEMO); \
	  else kind create cluster --name $(DEMO) --wait 3m; fi
	kind load docker-image --name $(DEMO) $(MEMBER_IMAGE) $(OPERATOR_IMAGE) raftbase/job-queue:dev
	helm upgrade --install raftbase charts/raftbase-operator --kube-context kind-$(DEMO) \
	  --namespace raftbase-system --create-namespace --wait >/dev/null
	$(DEMO_KUBECTL) apply -f examples/job-queue/raftcluster.yaml
	$(DEMO_KUBECTL) wait -f examples/job-queue/raftcluster.yaml --for=jsonpath='{.status.phase}'=Healthy --timeout=5m
	@echo 'examples/job-queue/README.md shows how to add jobs. make demo-clean deletes the cluster.'
	$(DEMO_KUBECTL) get raftclusters

demo-clean: ## delete the kind cluster of make demo
	@kind delete cluster --name $(DEMO)

##@ Test

.PHONY: test
test: $(INSTALLED) $(OTHER_NODE) ## unit tests, fixed simulator seeds and a real cluster; TESTS="NAME ..." picks files, integration tests too
	@vitest run $(TITLE_FILTER) $(QUICK_TESTS)

.PHONY: coverage
coverage: $(INSTALLED) ## run make test, and write the lines that it reaches to coverage/index.html; TESTS as there
	@vitest run --coverage $(TITLE_FILTER) $(QUICK_TESTS)

.PHONY: test-integration
test-integration: $(INSTALLED) $(OTHER_NODE) ## real processes: etcd's API, faults, commands, the operator, the chart
	@vitest run $(TITLE_FILTER) --project integration --project alone $(TESTS)

# .ci/run puts that version into this directory. Without it, the kube-apiserver on the PATH must be that version.
.PHONY: test-oldest-kubernetes
test-oldest-kubernetes: export PATH := $(CURDIR)/node_modules/.cache/oldest-kubernetes/bin:$(KUBEBUILDER_ASSETS:%=%:)$(PATH)
test-oldest-kubernetes: $(INSTALLED) ## the CRDs and the chart on the oldest supported API server
	@kube-apiserver --version | grep -qF 'v$(OLDEST_KUBERNETES).' || \
	  { echo 'make $@: put kube-apiserver $(OLDEST_KUBERNETES) first on the PATH' >&2; exit 1; }
	@KUBEBUILDER_ASSETS= vitest run $(TITLE_FILTER) --project integration $(or $(TESTS),$(VALIDATION_TESTS))

.PHONY: test-sim
test-sim: ## more fixed simulator seeds
	@$(MAKE) sim FROM=1 SECONDS=2000

.PHONY: test-models
test-models: $(INSTALLED) ## check the models of our protocols exhaustively; needs spin and cc; MODELS="NAME ..." picks some
	@for tool in spin cc; do command -v $$tool >/dev/null || { echo "make $@: install $$tool" >&2; exit 1; }; done
	@$(LOCKED_NODE) test/system/models/check.ts $(MODELS:%=test/system/models/%.pml)

.PHONY: verify test-verify
verify: judge ## let etcd's traffic and validators judge real members under faults, in ten runs; needs go; SEED, SEEDS
	@SEEDS=$(or $(SEEDS),$(if $(SEED),1,10)) vitest run --project verify

test-verify: ## the first run of make verify, which also plants defects that the validators must catch
	@$(MAKE) verify SEEDS=1

.PHONY: test-package
test-package: package $(OTHER_NODE) ## the npm package, installed in an empty folder; NODE as for the others
	@RAFTBASE_TEST_TARBALL=$(abspath $(DIST))/raftbase-$(VERSION).tgz vitest run $(TITLE_FILTER) --project package $(TESTS)

.PHONY: test-e2e
test-e2e: test-e2e-containers test-e2e-kind ## the end-to-end scenarios of CI

.PHONY: test-e2e-containers
test-e2e-containers: $(INSTALLED) ## the scenarios under Docker Compose; needs a container engine
	@vitest run --config vitest.e2e.config.ts

.PHONY: test-e2e-kind
test-e2e-kind: $(INSTALLED) ## CI's scenarios on Kubernetes: kind, or E2E_CLUSTER=current; E2E_SCENARIOS="NAME ..." picks any
	@vitest run --config vitest.kind.config.ts $(addprefix kind/,$(E2E_SCENARIOS))

# .ci/run and GitHub's workflows both ask for these two lists. Each target also has a row in .github/targets.json.
.PHONY: list-ci list-nightly
list-ci: ## name the targets that every commit must pass
	@echo lint lint-workflows typecheck docs chart test test-integration test-oldest-kubernetes test-sim test-models test-verify test-package test-e2e-containers test-e2e-kind

list-nightly: ## name the parts of test-nightly, each a target
	@echo $(NIGHTLY)

# Each part must end within an hour on two cores, so long subjects have several.
FAULTS_PARTS := $(addprefix nightly-faults-,outages load data members)
LATENCY_PARTS := $(addprefix nightly-latency-,library server operator core)
CRASH_PARTS := $(addprefix nightly-crash-points-,reads security peer-tls volumes operations)
SEEDS_PARTS := $(addprefix nightly-seeds-,core discovery)
VERIFY_PARTS := $(addprefix nightly-verify-,1 2)
KIND_PARTS := $(addprefix nightly-kind-,lifecycle data applications chat clients users operator nodes)
NIGHTLY_PROJECTS := $(FAULTS_PARTS) $(LATENCY_PARTS) $(CRASH_PARTS) \
  $(addprefix nightly-,failpoints mutants etcd clients node-http2 h2spec hosts guides release memory application soak)
NIGHTLY := $(NIGHTLY_PROJECTS) $(SEEDS_PARTS) $(VERIFY_PARTS) \
  $(addprefix nightly-,bench fleet oldest-node npm oldest-helm oldest-api-server oldest-kubernetes containers) $(KIND_PARTS)

.PHONY: test-nightly $(NIGHTLY)
test-nightly: ## everything long or timed, for hours; make nightly-PART runs one part
	@$(MAKE) --keep-going --jobs=1 $(NIGHTLY)

$(NIGHTLY_PROJECTS): nightly-%: $(INSTALLED)
	@vitest run --config vitest.nightly.config.ts --project $* $(TESTS)

# These run all parts of a subject, or the files that TESTS or E2E_SCENARIOS picks from them.
.PHONY: $(addprefix nightly-,faults latency crash-points seeds verify kind)
nightly-faults nightly-latency nightly-crash-points: nightly-%: $(INSTALLED)
	@vitest run --config vitest.nightly.config.ts --project '$*-*' $(TESTS)

nightly-seeds: $(SEEDS_PARTS)
nightly-verify: $(VERIFY_PARTS)
nightly-kind:
	@RAFTBASE_TEST_TIER=nightly $(MAKE) test-e2e-kind

nightly-clients: client-programs
nightly-h2spec: h2spec
nightly-release: npm-registry
nightly-hosts: package
nightly-hosts: export RAFTBASE_TEST_TARBALL = $(abspath $(DIST))/raftbase-$(VERSION).tgz

nightly-seeds-core:
	@$(MAKE) sim FROM=1 SECONDS=5000
	@$(MAKE) sim HOURS=0.2
	@$(MAKE) sim HOURS=0.05 LIMITS=$$(date +%s)
	@SEED=$$(date +%s) SEEDS=100 vitest run test/system/transport-sim
	@SEEDS=1000 vitest run test/system/sim/slow-leader -t 'with equal'

nightly-seeds-discovery: $(INSTALLED)
	@SEED=$$(date +%s) SEEDS=200 SCENARIO=random vitest run test/system/sim/discovery/discovery
	@SEEDS=10000 SCENARIO='first start on slow' vitest run test/system/sim/discovery/discovery
	@SEEDS=5 vitest run test/system/sim/discovery

# Each part takes its own half of 50 fresh seeds, even if both start in the same second.
$(VERIFY_PARTS): nightly-verify-%:
	@$(MAKE) verify SEED=$$(($$(date +%s) / 50 * 50 + 25 * $*)) SEEDS=25

# This only shows that the benchmark of the library still runs and passes its checks. It saves nothing.
nightly-bench: bundle
	@$(LOCKED_NODE) test/bench/compare/main.ts --only=app --pairs=1 --seconds=1 --scale=0.1

nightly-fleet: bench-fleet

nightly-oldest-node:
	@$(MAKE) --keep-going --jobs=1 test test-package NODE=26.1.0 TITLES=all

# The oldest and the newest npm each install a fresh clone of HEAD, build its package and install that.
nightly-npm: $(INSTALLED)
	@staged=$$(mktemp -d) && trap 'rm -rf "$$staged"' EXIT && for version in 10.0.0 12; do \
	  npm install --prefix "$$staged/npm-$$version" --loglevel=error --no-audit --no-fund npm@$$version >/dev/null && \
	  git clone --quiet . "$$staged/$$version" && \
	  PATH="$$staged/npm-$$version/node_modules/.bin:$$PATH" make -C "$$staged/$$version" test-package TITLES=all || exit; \
	done

# .ci/run puts Helm 3.17 into this directory. Without it, the helm on the PATH must be that version.
nightly-oldest-helm: export PATH := $(CURDIR)/node_modules/.cache/oldest-helm/bin:$(KUBEBUILDER_ASSETS:%=%:)$(PATH)
nightly-oldest-helm: $(INSTALLED)
	@helm version --short | grep -q '^v3\.17\b' || { echo 'make $@: put Helm 3.17 first on the PATH' >&2; exit 1; }
	@$(MAKE) chart
	@KUBEBUILDER_ASSETS= vitest run --project integration --testNamePattern=. test/charts/

nightly-oldest-api-server:
	@SEEDS=5 $(MAKE) test-oldest-kubernetes TITLES=all TESTS='$(API_SERVER_TESTS)'

nightly-oldest-kubernetes:
	@E2E_KUBERNETES=$(OLDEST_KUBERNETES) E2E_KIND_IMAGE=kindest/node:v$(OLDEST_KUBERNETES).13 \
	  $(MAKE) test-e2e-kind E2E_SCENARIOS='bootstrap sidecar'

nightly-containers:
	@RAFTBASE_TEST_TIER=nightly $(MAKE) test-e2e-containers

KIND_lifecycle := bootstrap day-two deletion diverged member-lost peer-tls platforms plugin upgrade certificates
KIND_data := archive backups etcd-snapshot move-in rebuild restore store
KIND_applications := application sidecar
KIND_chat := chat chat-deployment
KIND_clients := client-rollout client-scaling client-status
KIND_users := programs users
KIND_operator := operator-killed operator-reinstalled released
KIND_nodes := leader-pod-deleted node-drained node-lost node-pool pod-unschedulable scaling

# E2E_SCENARIOS holds prefixes of file names, so the dot keeps chat from selecting chat-deployment.
$(KIND_PARTS): nightly-kind-%:
	@$(MAKE) nightly-kind E2E_SCENARIOS='$(addsuffix .,$(KIND_$*))'

# These are the target names of earlier releases.
.PHONY: test-unit test-faults test-soak test-clients test-node-http2 nightly-node-26
test-unit: test
test-faults: nightly-faults nightly-failpoints nightly-memory nightly-crash-points nightly-mutants
test-soak test-clients test-node-http2: test-%: nightly-%
nightly-node-26:
	@$(MAKE) --keep-going --jobs=1 test test-package test-integration TITLES=all

# The variables that 0.3.0 documented, as SEED, SEEDS and UPDATE_GOLDEN. RAFTBASE_TRANSPORT_SEEDS is N or FIRST-LAST.
SEED_RANGE := $(subst -, ,$(RAFTBASE_TRANSPORT_SEEDS))
export SEED ?= $(firstword $(RAFTBASE_CHAOS_SEED) $(RAFTBASE_SPEC_SEED) $(SEED_RANGE))
export SEEDS ?= $(or $(RAFTBASE_SEEDS),$(RAFTBASE_SPEC_SEEDS),$(if $(RAFTBASE_SPEC_SEED),5),$(if $(SEED_RANGE),$(shell expr $(lastword $(SEED_RANGE)) - $(firstword $(SEED_RANGE)) + 1)))
export UPDATE_GOLDEN ?= $(RAFTBASE_REWRITE)

##@ Simulate and measure

.PHONY: bench
bench: bundle ## compare with etcd and Redis, and write docs/reference/benchmarks.md; ONLY=app,mix, PAIRS, SECONDS, ETCD, REDIS_SERVER
	@exec $(LOCKED_NODE) test/bench/compare/main.ts --only='$(ONLY)' --pairs='$(PAIRS)' --seconds='$(SECONDS)'

.PHONY: bench-tail
bench-tail: bundle ## measure the slowest puts and the longest holds of the event loop; ONLY, PAIRS, AGAINST, ETCD, FLAGS=--help
	@exec $(LOCKED_NODE) test/bench/tail/main.ts --only='$(ONLY)' --pairs='$(PAIRS)' --against='$(AGAINST)' $(FLAGS)

.PHONY: bench-queues
bench-queues: bundle ## measure BullMQ on a long queue, and with many workers beside Redis; PAIRS, REDIS_SERVER
	@$(LOCKED_NODE) test/bench/queues/long-queue.ts
	@exec $(LOCKED_NODE) test/bench/queues/main.ts --rounds='$(or $(PAIRS),5)'

.PHONY: bench-fleet
bench-fleet: $(INSTALLED) ## measure one operator with many clusters; CLUSTERS, SETTLE, SECONDS, MODE=running or kind, PROFILE=FOLDER
	@exec $(LOCKED_NODE) test/bench/fleet/main.ts --clusters='$(CLUSTERS)' --settle='$(SETTLE)' --seconds='$(SECONDS)' \
	  --mode='$(MODE)' --profile='$(PROFILE)'

.PHONY: bench-parts
bench-parts: bundle ## measure the codecs, HTTP/2, the key space, a large store and the archive
	@$(LOCKED_NODE) test/bench/run.ts

.PHONY: sim
sim: $(INSTALLED) ## simulate whole clusters under faults; SECONDS, HOURS, SEED, FAULTS, TRACE, FROM, WORKERS, LIMITS
	@SECONDS='$(SECONDS)' HOURS='$(HOURS)' SEED='$(SEED)' FAULTS='$(FAULTS)' TRACE='$(TRACE)' FROM='$(FROM)' \
	  WORKERS='$(WORKERS)' LIMITS='$(LIMITS)' $(LOCKED_NODE) --import ./test/system/sim/mutate.ts test/system/sim/main.ts

##@ Tools that some tests need

.PHONY: client-programs
client-programs: $(INSTALLED)
	@for tool in python3 go mvn; do command -v $$tool >/dev/null || { echo "cannot build etcd's clients: install $$tool" >&2; exit 1; }; done
	@python3 -m venv $(CLIENTS)/python
	@$(CLIENTS)/python/bin/pip install --quiet --disable-pip-version-check -r test/system/clients/python/requirements.txt
	@go -C test/system/clients/go build -o $(CURDIR)/$(CLIENTS)/go-client .
	@go -C test/system/clients/go build -o $(CURDIR)/$(CLIENTS)/go-steady ./steady
	@mvn -q -B -f test/system/clients/java/pom.xml dependency:copy-dependencies -DoutputDirectory=$(CURDIR)/$(CLIENTS)/java

# The tests of encryption need a server that ignores its header, which version 1.12 refuses.
.PHONY: s3-server
s3-server: $(INSTALLED) ## build the S3 server that the tests of backups run against; needs go
	@CGO_ENABLED=0 GOGC=400 GOBIN=$(CURDIR)/node_modules/.cache/raftbase-s3 \
	  go install -trimpath -gcflags=all=-dwarf=false -ldflags='-s -w' github.com/versity/versitygw/cmd/versitygw@v1.8.0

.PHONY: npm-registry
npm-registry: $(INSTALLED) ## install the npm registry that nightly-release publishes to
	@npm install --prefix node_modules/.cache/raftbase-npm-registry --ignore-scripts --loglevel=error --no-audit --no-fund \
	  verdaccio@6.10.4 >/dev/null

.PHONY: h2spec
h2spec: $(INSTALLED) ## build the HTTP/2 conformance suite that nightly-h2spec runs; needs go
	@CGO_ENABLED=0 GOBIN=$(CURDIR)/node_modules/.cache/raftbase-h2spec go -C test/system/h2spec install -trimpath tool

.PHONY: judge
judge: $(INSTALLED) ## build etcd's traffic and validators for make verify; needs go
	@command -v go >/dev/null || { echo 'make $@: install Go 1.27 or later' >&2; exit 1; }
	@CGO_ENABLED=0 GOGC=400 go -C test/system/verify/judge build -trimpath -buildvcs=false -gcflags=all=-dwarf=false \
	  -ldflags='-s -w' -o $(CURDIR)/node_modules/.cache/raftbase-verify/judge .

##@ Check and generate

.PHONY: lint
lint: $(INSTALLED) ## look for mistakes and check the format
	@oxlint --type-aware
	@biome check

.PHONY: lint-workflows
lint-workflows: ## check GitHub's workflows and the scripts of CI and releases; needs actionlint and shellcheck
	@for tool in actionlint shellcheck; do command -v $$tool >/dev/null || { echo "make $@: install $$tool" >&2; exit 1; }; done
	@actionlint .github/workflows/*.yaml
	@shellcheck .ci/run .ci/lab .ci/oldest-cluster .ci/node-images .ci/*-tools .release/*.sh

.PHONY: typecheck
typecheck: $(INSTALLED) ## check the types
	@tsc --noEmit
	@tsc -p member/src/server/console/page

.PHONY: fmt
fmt: $(INSTALLED) ## format the sources
	@biome format --write

.PHONY: generate
generate: $(INSTALLED) ## regenerate codecs, alerts, the OpenAPI document, the settings' types and table, and the package reference
	@$(LOCKED_NODE) member/proto/generate.ts
	@$(LOCKED_NODE) operator/generate-alerts.ts
	@$(LOCKED_NODE) operator/generate-crds/main.ts
	@$(LOCKED_NODE) member/package/settings.ts
	@$(MAKE) reference
	@UPDATE_GOLDEN=1 vitest run test/member/server/rest/openapi.test.ts test/member/config/settings-doc.test.ts test/member/tools/cli/commands-doc.test.ts
	@UPDATE_GOLDEN=1 vitest run test/member/server/rest/routes-doc.test.ts test/repository/docs.test.ts
	@UPDATE_GOLDEN=1 vitest run test/operator/generated-docs.test.ts

##@ Manual

# The site's tools have their own lock file, so that only the next three targets install them.
SITE_TOOLS := .site/node_modules/.install-stamp
VITEPRESS := $(LOCKED_NODE) .site/node_modules/.bin/vitepress

$(SITE_TOOLS): .site/package-lock.json | $(INSTALLED)
	@cd .site && npm ci >/dev/null
	@touch $@

.PHONY: reference docs docs-preview
reference: $(SITE_TOOLS) ## regenerate the API reference from the doc comments, and compile their examples
	@$(LOCKED_NODE) .site/reference/main.ts

docs: $(SITE_TOOLS) ## check the API reference and build the manual into dist/site; REPOSITORY_URL, TAG, SITE_PATH
	@tsc -p .site
	@$(LOCKED_NODE) .site/reference/main.ts --check
	@$(VITEPRESS) build .site

docs-preview: docs ## build the site and serve it
	@exec $(VITEPRESS) preview .site

##@ Build

.PHONY: bundle
bundle: $(INSTALLED) ## write the member to dist/, as the npm package and the image have it
	@$(LOCKED_NODE) member/package/compile.js

.PHONY: build
build: $(INSTALLED) ## write the member's bundle and the compiled operator to dist/
	@rm -rf dist
	@$(MAKE) bundle
	@tsc -p tsconfig.build.json

.PHONY: images
images: ## build both images; MEMBER_IMAGE and OPERATOR_IMAGE name them
	@docker build --quiet -t $(MEMBER_IMAGE) --build-arg VERSION=$(VERSION) -f member/Dockerfile . >/dev/null
	@docker build --quiet -t $(OPERATOR_IMAGE) --build-arg VERSION=$(VERSION) -f operator/Dockerfile . >/dev/null
	@echo 'built $(MEMBER_IMAGE) and $(OPERATOR_IMAGE)'

.PHONY: package
package: $(INSTALLED) ## write dist/raftbase-VERSION.tgz, for npm install: the member and what programs import
	@mkdir -p $(DIST)
	@staged=$$(mktemp -d) && trap 'rm -rf "$$staged"' EXIT && \
	  npm pack --silent --pack-destination "$$staged" >/dev/null && \
	  tar -xzf "$$staged"/*.tgz -C "$$staged" && \
	  $(LOCKED_NODE) member/package/manifest.js "$$staged/package/package.json" && \
	  npm pack --silent --pack-destination "$$staged" "$$staged/package" >/dev/null && \
	  mv "$$staged"/*.tgz $(DIST)/raftbase-$(VERSION).tgz
	@echo 'wrote $(DIST)/raftbase-$(VERSION).tgz'

EXAMPLE := job-queue

.PHONY: example-image
example-image: package ## build examples/job-queue with this checkout's package, as raftbase/job-queue:dev; EXAMPLE=chat builds the chat
	@staged=$$(mktemp -d) && trap 'rm -rf "$$staged"' EXIT && \
	  cp -R $(wildcard $(addprefix examples/$(EXAMPLE)/,*.ts public package.json Dockerfile)) "$$staged" && \
	  cp $(DIST)/raftbase-$(VERSION).tgz "$$staged/raftbase.tgz" && cd "$$staged" && \
	  npm pkg set dependencies.raftbase=file:raftbase.tgz && chmod -R a+rX . && \
	  docker build --quiet -t raftbase/$(EXAMPLE):dev . >/dev/null
	@echo 'built raftbase/$(EXAMPLE):dev'

.PHONY: plugin
plugin: $(INSTALLED) ## write dist/kubectl-raftbase, its archive and its krew manifest; PLUGIN_URL is where the archive will lie
	@$(LOCKED_NODE) operator/plugin/build.ts '$(DIST)' '$(PLUGIN_URL)'

# This works on a copy without the development tools, because npm omits a runtime dependency that a tool also uses.
.PHONY: sbom
sbom: ## write dist/raftbase.cdx.json: what runs with ours, with checksums, as a CycloneDX bill of materials
	@command -v npm >/dev/null || { echo 'make $@: npm is missing' >&2; exit 1; }
	@mkdir -p $(DIST)
	@staged=$$(mktemp -d) && trap 'rm -rf "$$staged"' EXIT && mkdir -p "$$staged/raftbase/operator" "$$staged/raftbase/member/s3" && \
	  cp member/s3/package.json "$$staged/raftbase/member/s3" && \
	  cp package.json package-lock.json "$$staged/raftbase" && cp operator/package.json "$$staged/raftbase/operator" && \
	  (cd "$$staged/raftbase" && npm pkg delete devDependencies && \
	    npm install --package-lock-only --ignore-scripts --offline --no-audit --no-fund >/dev/null && \
	    npm sbom --omit=dev --package-lock-only --sbom-format=cyclonedx --sbom-type=application) >$(DIST)/sbom.tmp
	@mv $(DIST)/sbom.tmp $(DIST)/raftbase.cdx.json

.PHONY: chart
chart: ## check the charts and package them to dist/
	@command -v helm >/dev/null || { echo 'make $@: helm is missing' >&2; exit 1; }
	@helm lint --strict --quiet charts/raftbase-operator charts/raftbase-crds
	@mkdir -p $(DIST)
	@helm package --destination $(DIST) charts/raftbase-operator charts/raftbase-crds

RENDER_CHART := helm template raftbase charts/raftbase-operator --namespace raftbase-system --skip-tests

.PHONY: install-manifest
install-manifest: ## write the chart's defaults to dist/crds.yaml and operator.yaml, and both to install.yaml
	@mkdir -p $(DIST)
	@$(RENDER_CHART) --show-only templates/crds.yaml >$(DIST)/rendered.tmp
	@cat charts/raftbase-operator/files/namespace.yaml $(DIST)/rendered.tmp >$(DIST)/crds.yaml
	@$(RENDER_CHART) --set crds.enabled=false >$(DIST)/rendered.tmp
	@sed '/^ *helm.sh\/chart:/d; s/\(managed-by:\) Helm$$/\1 raftbase/' $(DIST)/rendered.tmp >$(DIST)/operator.yaml
	@cat $(DIST)/crds.yaml $(DIST)/operator.yaml >$(DIST)/install.yaml
	@rm $(DIST)/rendered.tmp

.PHONY: clean
clean: ## remove what make builds; data and node_modules stay
	@rm -rf dist .site/dist coverage node_modules/.cache

##@ Release

.PHONY: version
version: $(INSTALLED) ## copy the version of package.json to the sources, charts, examples and manual
	@$(LOCKED_NODE) .release/version.ts

# The steps of a release, in their order. docs/internals/releasing.md lists their variables.
RELEASE_STEPS := $(addprefix release-,check publisher build push sign npm github)

.PHONY: $(RELEASE_STEPS)
release-check: ## check that TAG names the version of package.json, and that the changelog has it
release-publisher: ## check that npm accepts this workflow as a publisher, or accepts NPM_TOKEN
release-build: $(INSTALLED) ## build the images and dist/release from HEAD, with the addresses of REPOSITORY_URL
release-push: ## push the images and the charts
release-sign: ## write the checksums, and sign them, the images and the charts
release-npm: ## publish the npm package
release-github: ## create the GitHub release with its notes and files
$(RELEASE_STEPS): release-%:
	@.release/steps.sh $* $(VERSION) '$(abspath $(DIST))/release'
