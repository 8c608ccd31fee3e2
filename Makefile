# Everything runs in .venv, which is built from requirements.lock when it is missing, incomplete, broken or outdated.
# PYTHON names the Python to make it with; otherwise the first on PATH that is new enough is taken.
# This file and its scripts must work on macOS, with GNU Make 3.81, bash 3.2 and the BSD tools.
PYTHON ?=
QUOTED_PYTHON := '$(patsubst ~/%,$(HOME)/%,$(PYTHON))' # zsh does not expand the tilde in PYTHON=~/...
TESTS :=
IN_ENVIRONMENT := .venv/bin/python
PYTEST := $(IN_ENVIRONMENT) -m pytest --numprocesses auto --dist loadfile --no-loadscope-reorder \
	$(if $(DURATIONS),--durations $(DURATIONS))
LOCK_MAKER := uv==0.14.1
MKDOCS := NO_MKDOCS_2_WARNING=1 .docs/bin/mkdocs
DOCS_TOOLS := .docs/.complete tools/site/node_modules/.package-lock.json

# Sizes of `make soak`: the multiple of each test's full size, the random scenarios, the seeds to try per mutant,
# and the faults of a real cluster.
SOAK_SCALE ?= 1
SOAK_SEEDS ?= 10000
SOAK_MUTANT_SEEDS ?= 2000
SOAK_ROUNDS ?= 200

.DEFAULT_GOAL := help
ifndef SIDE_BY_SIDE
.NOTPARALLEL:
endif
# Many container images set this. Each process would then compile all its modules again.
unexport PYTHONDONTWRITEBYTECODE
.PHONY: help run demo story check test test-slow test-repeats test-newest test-oldest soak types types-macos lint unit pythons \
	explore mutants bench campaigns docs docs-serve docs-types environment lock clean remake types-and-lint quick-tests

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  make %-18s %s\n", $$1, $$2 }' Makefile

run: .venv/.for-run ## three nodes that survive a killed leader, and then serve Redis clients until Ctrl-C
	@exec .venv/bin/typed-raft demo

demo: story

story: .venv/.for-run ## five replicas under the simulator: elections, load, a kill, a partition and loss, live
	@$(IN_ENVIRONMENT) -m simulator story

# Only the first of two parallel jobs gets the standard input, which `--pdb` needs.
test: $(if $(TESTS),environment,.venv/.for-test) ## types, lint and the quick tests: all actor tests, and a sample of the rest with real nodes
	@echo "Running mypy and the linters beside the quick tests. pytest first collects the tests, which takes a while."
	@$(MAKE) --no-print-directory --jobs 2 SIDE_BY_SIDE=1 quick-tests types-and-lint

# The output comes in one piece, so that it does not mix with pytest's.
types-and-lint:
	@output=$$($(MAKE) SIDE_BY_SIDE= types lint 2>&1); code=$$?; printf '\n%s\n' "$$output"; exit $$code

quick-tests:
	MAKEFLAGS= $(PYTEST) $(TESTS)

test-slow: environment ## all tests that `make test` leaves out
	$(PYTEST) --slow $(TESTS)

test-repeats: types-macos ## what runs nightly: mypy for macOS, the oldest redis-py, Redis 7.4 and 8.8, and the tests marked `repeat`
	tools/try-oldest-redis-py
	tools/try-newer-redis
	$(PYTEST) tests -m repeat
	$(PYTEST) tests/typed_raft/objects -m 'not repeat and not root' # CI runs these only on Python 3.15

test-newest: environment ## types and the quick tests with the newest packages that pyproject.toml allows; deprecations fail
	$(IN_ENVIRONMENT) -m venv --clear .pythons/newest
	.pythons/newest/bin/python -m pip install --quiet --disable-pip-version-check --editable '.[dev]'
	.pythons/newest/bin/python -m mypy --cache-dir .pythons/newest/mypy .
	PYTHONWARNINGS=error::DeprecationWarning $(subst .venv,.pythons/newest,$(PYTEST)) $(TESTS)

test-oldest: environment ## the quick tests with the oldest packages that pyproject.toml allows and that have wheels for PYTHON
	$(if $(PYTHON),$(QUOTED_PYTHON),$(IN_ENVIRONMENT)) -m venv --clear .pythons/oldest
	.pythons/oldest/bin/python -m pip install --quiet --disable-pip-version-check $(LOCK_MAKER)
	for extras in dev client; do \
		.pythons/oldest/bin/uv pip install --quiet --python .pythons/oldest --resolution lowest-direct --upgrade \
			--only-binary :all: --no-binary typed-raft --editable ".[$$extras]" || exit; \
	done # the second round lowers what the test tools have raised
	$(subst .venv,.pythons/oldest,$(PYTEST)) $(TESTS)

check: environment types lint ## types, lint, and every test of every package that needs no real process and is no sweep
	$(PYTEST) tests -m 'not processes and not sweep'

soak: environment ## all tests with sweeps at full size, 10,000 random scenarios, all mutants, all campaigns (takes hours)
	SOAK=$(SOAK_SCALE) $(PYTEST) tests
	$(IN_ENVIRONMENT) -m simulator explore --seed 0 --seeds $(SOAK_SEEDS)
	$(IN_ENVIRONMENT) -m tests.mutants --tries 0 --seeds $(SOAK_MUTANT_SEEDS)
	$(IN_ENVIRONMENT) -m tests.campaigns cluster-kills --seed 2 --rounds $(SOAK_ROUNDS) --minutes inf
	$(IN_ENVIRONMENT) -m tests.campaigns all

types: .venv/.for-test ## mypy, strict, over the source and tests/typing; the stubs of pykka against pykka
	$(IN_ENVIRONMENT) -m mypy --config-file mypy.ini
	$(IN_ENVIRONMENT) -m mypy.stubtest pykka --ignore-missing-stub --mypy-config-file mypy.ini

types-macos: environment ## mypy as it runs on a Mac
	$(IN_ENVIRONMENT) -m mypy --config-file mypy.ini --platform darwin --cache-dir .mypy_cache/darwin

lint: .venv/.for-test ## ruff: rules, and format; import-linter: the layers in .importlinter
	$(IN_ENVIRONMENT) -m ruff check .
	$(IN_ENVIRONMENT) -m ruff format --check .
	.venv/bin/lint-imports --no-cache --no-logo

unit: environment ## all tests, on every core; TESTS='...' selects, with pytest's arguments
	$(PYTEST) --override-ini testpaths=tests $(TESTS)

pythons: ## `make test`, and the tests of objects and TLS or those in TESTS, on Python 3.15 in a copy of the checkout
	@MAKEFLAGS= TESTS= tools/try-pythons $(TESTS)

explore: environment ## a thousand random scenarios in virtual time, on every core
	@$(IN_ENVIRONMENT) -m simulator explore

mutants: environment ## inject known bugs into copies of the code, and report in runs/mutants.md which are caught (slow)
	@mkdir -p runs && $(IN_ENVIRONMENT) -m tests.mutants --afresh --out runs/mutants.md

bench: environment ## list the benchmarks and what each measures; `make bench-NAME` or `python -m benchmarks NAME` runs one
	@$(IN_ENVIRONMENT) -m benchmarks

bench-%: environment
	@$(IN_ENVIRONMENT) -m benchmarks $*

campaigns: environment ## list the fault campaigns; `python -m tests.campaigns NAME` runs one
	@$(IN_ENVIRONMENT) -m tests.campaigns

docs: $(DOCS_TOOLS) ## build the manual as a searchable site in site/; a broken link or a page left out fails
	@$(MKDOCS) build
	@echo "Open $(CURDIR)/site/index.html"

docs-serve: $(DOCS_TOOLS) ## serve that site at http://127.0.0.1:8000/, and rebuild it when a page changes
	@$(MKDOCS) serve --no-strict --livereload

docs-types: environment .docs/.complete ## mypy over the site's hooks, which import from the environment .docs
	$(IN_ENVIRONMENT) -m mypy --config-file mypy.ini --python-executable .docs/bin/python --cache-dir .docs/mypy \
		$(wildcard tools/site/*.py)

.docs/.complete: tools/site/requirements.lock tools/make-environment $(shell [ -e .docs/bin/python ] || echo remake)
	@tools/make-environment $(QUOTED_PYTHON) .docs $<

# Optional: without npm, the site is built without diagrams.
tools/site/node_modules/.package-lock.json: tools/site/package-lock.json
	@if command -v npm > /dev/null; then cd tools/site && npm ci --ignore-scripts --no-audit --no-fund; fi

environment: .venv/.complete ## create .venv with all pinned dependencies; `run` and `test` install only theirs

ENVIRONMENT_SOURCES := requirements.lock tools/make-environment $(shell $(IN_ENVIRONMENT) -c 1 2>/dev/null || echo remake)

.venv/.complete: $(ENVIRONMENT_SOURCES)
	@tools/make-environment $(QUOTED_PYTHON)

.venv/.for-run .venv/.for-test: .venv/.for-%: $(ENVIRONMENT_SOURCES)
	@tools/make-environment --for $* $(QUOTED_PYTHON)

lock: ## regenerate the lock files with the newest versions that pyproject.toml and package.json allow
	@scratch=$$(mktemp -d) && trap 'rm -rf "$$scratch"' EXIT && \
	$(if $(PYTHON),$(QUOTED_PYTHON),python3) -m venv "$$scratch" && \
	"$$scratch/bin/python" -m pip install --quiet --disable-pip-version-check $(LOCK_MAKER) && \
	compile() { "$$scratch/bin/uv" pip compile --quiet --no-config --universal --python-version 3.14 --upgrade \
		--generate-hashes --no-emit-index-url --no-emit-find-links --custom-compile-command 'make lock' "$$@"; } && \
	compile --extra dev --output-file requirements.lock pyproject.toml && \
	compile --group docs --output-file tools/site/requirements.lock
	@cd tools/site && npm update --package-lock-only --omit-lockfile-registry-resolved --no-audit --no-fund

clean: ## remove the environments, the site and all caches; recorded runs stay
	rm -rf .venv .pythons .docs .conda site tools/site/node_modules .mypy_cache .pytest_cache .ruff_cache .hypothesis
	find . -name __pycache__ -type d -prune -exec rm -rf {} +
