# Entry point for building, testing and packaging. `make` without a target lists the targets.
.DEFAULT_GOAL := help
.DELETE_ON_ERROR:
SHELL := bash
.SHELLFLAGS := -euo pipefail -c
MAKEFLAGS += --no-builtin-rules

CARGO ?= cargo
PYTHON ?= python3
GO ?= go
COMPOSE ?= $(shell docker compose version >/dev/null 2>&1 && echo docker compose || echo docker-compose)
TARGET := $(abspath $(or $(CARGO_TARGET_DIR),target))
CLIENTS := $(TARGET)/clients
# Every worker of pytest imports all tests, which takes four times as long without cached bytecode.
unexport PYTHONDONTWRITEBYTECODE
PYTEST := $(CLIENTS)/bin/python -m pytest -p no:cacheprovider
# Where .ci/install puts the programs that Debian does not have.
export PATH := $(TARGET)/tools/bin:$(PATH)

# Every build of the server or of tests selects the package test-features, so that they all share their crates.
CARGO_TEST := $(CARGO) test --locked --no-fail-fast --package test-features
# Only `make proto` needs the protobuf code generator.
ALL_TESTS := $(CARGO) test --locked --no-fail-fast --workspace --exclude generate-proto
SERVER := $(TARGET)/debug/hearth

# Every target with a plain name is phony.
.PHONY: $(shell awk -F: '/^[a-z-]+:/ { print $$1 }' $(firstword $(MAKEFILE_LIST)))

help: ## List the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "make %-16s %s\n", $$1, $$2 }' $(firstword $(MAKEFILE_LIST))

server:
	$(CARGO) build --locked --package test-features --package hearth --bin hearth

run: server ## Start a node on ./data, with the API at http://127.0.0.1:9090 and XMPP at port 5222
	@echo 'XMPP clients: log in as admin@localhost at 127.0.0.1, port 5222, and accept the certificate ./data/xmpp-cert.pem.'
	$(SERVER) serve --data-dir ./data

cluster: server ## Start a three-node cluster on ./data/cluster, with the API on ports 9091 to 9093
	deploy/cluster.sh $(SERVER)

image: ## Build the container image hearth from a static binary; pulls nothing if cargo is installed
	CARGO=$(CARGO) deploy/image.sh hearth

archive: image ## Pack the static binary of that image and its licences into a release archive in target
	deploy/archive.sh $(TARGET)/image $(TARGET)

# PGO=1 adds profile-guided optimisation to the binary of the package, the image and the benchmarks, as in a release.
ifeq ($(PGO),1)
HOST := $(shell rustc --print host-tuple)
DIST := $(TARGET)/$(HOST)/dist/hearth
dist-server:
	CARGO='$(CARGO)' deploy/pgo.sh $(HOST)
bench-binaries: dist-server
else
DIST := $(TARGET)/dist/hearth
dist-server:
	$(CARGO) build --profile dist --locked --bin hearth
endif

deb: dist-server ## Build a Debian package in target, and check it with lintian if installed
	$(DIST) man --help >/dev/null
	package=$$(deploy/deb.sh $(DIST) $(TARGET)); \
	echo "$$package"; \
	! command -v lintian >/dev/null || lintian --allow-root --fail-on error,warning "$$package"

manifests: ## Generate deploy/kubernetes from the Helm chart (helm)
	$(PYTHON) deploy/helm/manifests.py deploy/kubernetes

chart: ## Package the Helm chart in target (helm)
	helm package deploy/helm/hearth --destination $(TARGET)

up: image ## Start a three-node cluster in containers, with the API on ports 9091 to 9093
	$(COMPOSE) up --detach

down: ## Stop the containers and keep their data
	$(COMPOSE) down

# Lints. They are separate from the tests, so that a warning keeps no test from running.

# In a variable, so that `make --dry-run` does not run the recipe.
WITH_MAKE = MAKE='$(MAKE)'
SUITES = @$(WITH_MAKE) .ci/suites $(TARGET)/test-output/$@

lint: ## Check formatting, clippy, rustdoc, licences, the Python, JavaScript and shell files, and the manual
	$(SUITES) lint

# A directory of their own has a lock of its own, so the lints can run beside a build.
clippy without-test-features rustdoc: export CARGO_TARGET_DIR := $(TARGET)/lint

format:
	$(CARGO) fmt --all --check

clippy:
	$(CARGO) clippy --workspace --all-targets --features libfuzzer --locked --quiet -- -D warnings

# Every other step of CI enables the features for tests, which `cargo install` and the packages do not have.
without-test-features:
	$(CARGO) check --package hearth --bin hearth --locked --quiet

rustdoc:
	RUSTDOCFLAGS='-D warnings -A rustdoc::private_intra_doc_links' $(CARGO) doc --workspace --no-deps --document-private-items --locked --quiet

deny:
	$(CARGO) deny --workspace --locked check licenses bans sources

ruff: venv
	$(CLIENTS)/bin/ruff check --no-cache --quiet cluster-tests deploy docs

TYPESCRIPT := $(TARGET)/typescript
TSC := $(TYPESCRIPT)/node_modules/.bin/tsc

types: venv $(TSC)
	MYPY=$(CLIENTS)/bin/mypy MYPY_CACHE_DIR=$(TARGET)/mypy TSC=$(TSC) .ci/types/check

$(TSC): .ci/types/package.json .ci/types/package-lock.json
	install -D --mode 644 --target-directory $(TYPESCRIPT) $^
	cd $(TYPESCRIPT) && npm ci --ignore-scripts --no-audit --no-fund --prefer-offline
	touch $@

shellcheck:
	grep -rIlE --exclude-dir={node_modules,target} --exclude='*.'{md,py,rs} '^#!.*[/ ](ba)?sh$$' .ci cluster-tests deploy | xargs shellcheck

fix: ## Apply formatting and automatic lint fixes
	$(CARGO) fmt --all
	$(CARGO) clippy --workspace --all-targets --fix --allow-dirty --allow-staged
	$(CARGO) fmt --all

docs: server ## Regenerate the reference pages of the manual
	HEARTH_WRITE_DOCS=1 $(CARGO_TEST) --package cluster-tests --test architecture manual::

book: ## Build the manual as a site in target/book, and check its links (mdBook)
	$(PYTHON) docs/book.py . $(TARGET)/book

proto: ## Generate the Rust code for the protobuf messages in proto/
	$(CARGO) run --package generate-proto

# Tests. CONTRIBUTING.md says which test belongs to which tier, and .ci/suites has the steps of each.

test: ## Run the quick tests: unit, in-process and architecture tests, and a few with real processes
	$(SUITES) quick

check: ## Run those, and a test of each guarantee that needs neither root nor another server
	$(SUITES) quick standard

test-extended: ## Run all tests of CI that `make test` leaves out (needs root and .ci/install)
	$(SUITES) extended

test-slow: ## Run the slow tests (also needs Go, Java and Maven)
	$(SUITES) slow

test-all: ## Run all tiers
	$(SUITES) quick extended slow

test-one: ## Build what has changed and run one test, file or directory (T; REPEAT=20 repeats it under CPU load)
	@$(WITH_MAKE) CARGO_TEST='$(CARGO_TEST)' PYTEST='$(PYTEST)' .ci/test-one "$${T:-}" "$${REPEAT:-}"

# A variable in the environment must not make the tests start another binary than the one that was just built.
WITH_SERVER := test-one unit-tests in-process architecture clients-quick crate-tests smoke clients clients-slow black-box
WITH_SERVER += crate-tests-extended black-box-extended rust-slow upgrade-test
WITH_SERVER += rust-timing rust-timing-extended smoke-timing clients-timing clients-slow-timing
WITH_SERVER += soak power-cut damage pictures fuzz-api collector-test docs
$(WITH_SERVER): export HEARTH_BIN := $(SERVER)
$(WITH_SERVER): export TEST_KEY_CACHE := $(TARGET)/test-keys

# The seed of every randomised test. The scheduled workflow sets a new one.
export HEARTH_TEST_SEED ?= 0
export PROPTEST_RNG_SEED ?= $(HEARTH_TEST_SEED)

# Tests that start processes often wait, so more of them run at once than there are cores.
WORKERS ?= 4
PYTEST_SUITE := $(PYTEST) -q -n $(WORKERS) --dist loadfile --no-loadscope-reorder --durations 10 cluster-tests/clients
# Every worker imports all files that it is given, which takes seconds.
TIMING_FILES = $$(grep -rlF --include='test_*.py' mark.timing cluster-tests/clients)
# A timing test uses about a fifth of a core, and a few files have most of the waits, so workers share the tests of a file.
TIMING_WORKERS ?= 6
# Another step reports what the tier leaves out.
PYTEST_TIMING = LEFT_OUT= $(PYTEST) -q -n $(TIMING_WORKERS) --dist worksteal --durations 10 $(TIMING_FILES)
THREADS := --test-threads 3
# The names of the ignored Rust tests whose reason starts with $(1).
ignored = $(shell grep -rhA1 --include='*.rs' 'ignore = "$(1)' src cluster-tests | sed -nE 's/.*fn ([a-z0-9_]+).*/\1/p')
NOT_IN_CI = $(addprefix --skip ,$(call ignored,slow) $(call ignored,writes))
EXTENDED = --ignored $(NOT_IN_CI)

# Most of the time of `make test` is compilation, so it builds no test program that it does not run. It leaves the tests
# of the test tools to `crate-tests`, as well as those in .ci/long-tests.
TOOLS := cluster-tests benchmarks fuzz-targets
LONG_TESTS = $(shell grep '^[a-z]' .ci/long-tests)
QUICK_ONLY = --skip timing:: $(addprefix --skip ,$(LONG_TESTS))
WITHOUT_TOOLS := $(ALL_TESTS) $(addprefix --exclude ,$(TOOLS))
BLACK_BOX := features $(filter-out architecture,$(notdir $(wildcard cluster-tests/tests/*)))

UNIT_TESTS := $(WITHOUT_TOOLS) --exclude in-process --lib

unit-test-programs:
	$(UNIT_TESTS) --no-run

# These two recipes are not printed, because they name every long test.
unit-tests:
	@$(UNIT_TESTS) -- $(THREADS) $(QUICK_ONLY)

# Cargo runs one test program at a time, so the longest has a step of its own, beside the others.
in-process:
	@$(CARGO_TEST) --package in-process --lib -- $(THREADS) $(QUICK_ONLY)

architecture: server
	$(CARGO_TEST) --package cluster-tests --test architecture -- $(THREADS) --skip timing::

# Names the files, because collecting all tests would take longer than running these.
clients-quick: server venv
	LEFT_OUT= $(PYTEST) -q -m quick $$(grep -rlE --include='test_*.py' '^(@|pytestmark = .*)pytest.mark.quick' cluster-tests/clients)

test-programs:
	$(ALL_TESTS) --tests --no-run

# Also compiles the black-box tests, which run later.
crate-tests: test-programs
	$(CARGO_TEST) $(addprefix --package ,$(TOOLS)) --lib -- $(THREADS) --skip timing::
	@$(WITHOUT_TOOLS) --lib -- $(THREADS) --skip timing:: --skip $(ACCESS_TEST) $(LONG_TESTS)

# A step of its own, so that the summary shows its time, which should stay under 30 seconds.
ACCESS_TEST := access_widens_only_through_an_explicit_grant
access-test:
	$(CARGO_TEST) --package in-process --lib -- $(ACCESS_TEST)

crate-tests-extended:
	$(ALL_TESTS) --lib -- $(EXTENDED) --skip timing::

black-box: server
	$(ALL_TESTS) $(addprefix --test ,$(BLACK_BOX)) -- $(THREADS) --skip timing::

black-box-extended: server
	$(ALL_TESTS) --test '*' -- $(THREADS) $(EXTENDED) --skip timing::

rust-timing: server
	$(ALL_TESTS) --tests -- $(THREADS) timing::

# Includes the tests of `rust-timing`, so that threads idle at the end of each test program only once.
rust-timing-extended: server
	$(ALL_TESTS) --tests -- $(THREADS) --include-ignored $(NOT_IN_CI) timing::

rust-slow: server
	$(ALL_TESTS) --tests -- --ignored $(call ignored,slow) --test-threads 1

# Runs first, so that the workers do not all compile the same files.
COLLECT := $(PYTEST) -q --collect-only cluster-tests/clients | tail -n 1

smoke: server venv
	$(COLLECT)
	$(PYTEST_SUITE) -m 'smoke and not timing'

smoke-timing: server venv
	$(PYTEST_TIMING) -m 'smoke and timing'

# Includes the tests of `smoke`, so that each file starts its nodes once.
clients: server venv
	$(COLLECT)
	$(PYTEST_SUITE) -m 'not (timing or quick or slow or upgrade)'

# Includes the tests of `smoke-timing`.
clients-timing: server venv
	$(PYTEST_TIMING) -m 'timing and not (slow or upgrade)'

clients-slow: server venv otelcol
	$(PYTEST_SUITE) -m 'slow and not timing'

clients-slow-timing: server venv
	$(PYTEST_SUITE) -m 'slow and timing'

# The commit of the last release. Set OLD to use an existing binary instead.
RELEASE := 5daf694
OLD ?= $(TARGET)/released/$(RELEASE)/hearth
upgrade-test: export OLD := $(abspath $(OLD))
test-one: export OLD := $(wildcard $(abspath $(OLD)))

release-binary: $(OLD)

$(TARGET)/released/%/hearth:
	CARGO='$(CARGO)' .ci/build-release $* $(TARGET) $@

upgrade-test: server venv release-binary ## Test a rolling upgrade from the last release under load (OLD names its binary)
	$(PYTEST) -q -n 2 cluster-tests/clients -m upgrade

record-callers: venv release-binary ## Record the requests and commands of the last release, which the tests replay (slapd)
	HEARTH_BIN=$(abspath $(OLD)) PYTHONPATH=cluster-tests/clients $(CLIENTS)/bin/python -B -m tools.record_callers

# The release profile, but with the failpoints.
panics-optimised: venv ## Inject panics into an optimised build (needs root and dnsmasq)
	$(CARGO) build --release --locked --package test-features --package hearth --bin hearth
	HEARTH_BIN=$(TARGET)/release/hearth $(PYTEST) -q $(wildcard cluster-tests/clients/*/test_*panics.py)

otelcol:
	$(GO) build -C cluster-tests/otelcol -o $(TARGET)/tools/bin/otelcol .

collector-test: server venv otelcol ## Export traces to a real OpenTelemetry Collector, built from source (Go)
	$(PYTEST) -q cluster-tests/clients -k test_tracing_collector

fuzz-api: server venv ## Fuzz every API endpoint with generated requests (EXAMPLES, SEED)
	EXAMPLES=$(or $(EXAMPLES),400) SEED=$(or $(SEED),random) $(PYTEST) cluster-tests/clients -k test_document.py

soak: server ## Run a cluster under random faults for half an hour (HEARTH_SOAK_S)
	$(CARGO_TEST) --package cluster-tests --test cluster -- --ignored --nocapture soak::

stress: export HEARTH_BIN := $(abspath $(or $(HEARTH_BIN),$(TARGET)/release/hearth))
stress: export OLD := $(abspath $(OLD))
stress: venv $(OLD) ## Run a company's workload under random faults (needs root; MINUTES, SEED, NODES, USERS, HEARTH_BIN)
	[ "$$HEARTH_BIN" != $(TARGET)/release/hearth ] || $(CARGO) build --release --locked --bin hearth
	$(CARGO) build --locked --package test-features --package cluster-tests --bin traffic
	PYTHONPATH=cluster-tests/clients TRAFFIC_BIN=$(TARGET)/debug/traffic STRESS_OUTPUT=$(TARGET)/stress $(CLIENTS)/bin/python -B -m stress

# One node, because three unoptimised ones can starve each other of CPU time and lose their quorum.
stress-short: server
	$(MAKE) --no-print-directory stress HEARTH_BIN=$(SERVER) SEED=37686 MINUTES=0.8 NODES=1 USERS=200

sim: ## Run the cluster simulation with many seeds (SEEDS)
	HEARTH_SIM_SEEDS=$(or $(SEEDS),10000) $(CARGO_TEST) --profile sim --package hearth-cluster --lib -- --ignored --nocapture hundreds_of_seeds

power-cut: server ## Simulate repeated power failures under load (needs root and loop devices)
	$(CARGO_TEST) --package cluster-tests --test storage --test cluster -- --ignored --nocapture power_cut

damage: server ## Test recovery from corrupted data files
	$(CARGO_TEST) --package cluster-tests --test storage -- --include-ignored --nocapture damage::

fuzz: ## Fuzz every parser of untrusted input (SECONDS_EACH, TARGETS)
	cluster-tests/fuzz/run

conformance: server ## Run the published XMPP conformance suite (Java, Maven, port 5222; ONLY=Class.method, OVER=bosh)
	cluster-tests/conformance/run $(SERVER)

pictures: server venv ## Take the console screenshots for the documentation (Chromium, pngquant)
	PYTHONPATH=cluster-tests/clients $(CLIENTS)/bin/python -B cluster-tests/clients/tools/pictures.py docs/console

venv: $(CLIENTS)/.installed

$(CLIENTS)/.installed: cluster-tests/clients/requirements.txt
	rm -rf $(CLIENTS)
	$(PYTHON) -m venv $(CLIENTS)
	$(CLIENTS)/bin/python -m pip install --quiet --disable-pip-version-check --no-compile --require-hashes --only-binary :all: --requirement $<
	touch $@

bench bench-cluster bench-overload bench-storage bench-backup: export HEARTH_BIN := $(abspath $(or $(HEARTH_BIN),$(DIST)))

bench-binaries:
	$(CARGO) build --profile dist --locked --package hearth --package benchmarks --bins

bench: bench-binaries ## Run the benchmarks (BENCH selects some, such as "get write"; "openfire" needs OPENFIRE_URL)
	$(TARGET)/dist/bench $(BENCH)

bench-cluster: export ETCD_BENCH_DIR := $(TARGET)/etcd
bench-cluster: bench-binaries ## Benchmark a three-node cluster against etcd, including failover (Go)
	$(GO) build -C cluster-tests/etcd -o $(ETCD_BENCH_DIR)/load .
	$(GO) build -C cluster-tests/etcd -o $(ETCD_BENCH_DIR)/etcd go.etcd.io/etcd/server/v3
	$(TARGET)/dist/bench $(or $(BENCH),cluster kills freezes leaving)

bench-overload: bench-binaries venv ## Benchmark a login wave and a rolling restart with sleeping phones (needs root and dnsmasq; BENCH, SCALE)
	PYTHONPATH=cluster-tests/clients $(CLIENTS)/bin/python -B cluster-tests/clients/tools/bench_overload.py $(BENCH)

bench-storage: bench-binaries venv ## Benchmark the archive's disk use and a cold search (MESSAGES)
	PYTHONPATH=cluster-tests/clients $(CLIENTS)/bin/python -B cluster-tests/clients/tools/bench_storage.py

bench-backup: bench-binaries venv ## Benchmark continuous backup: its delay, its cost and the replay (ROUNDS, IDLE, SCALE)
	PYTHONPATH=cluster-tests/clients $(CLIENTS)/bin/python -B cluster-tests/clients/tools/bench_backup.py

clean: ## Remove the build output
	$(CARGO) clean
