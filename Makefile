# Everything runs in .venv, which is made from requirements.lock when it is missing, half made, broken or older than that.
# PYTHON names the Python to make it with; otherwise the first on PATH that is new enough is taken.
PYTHON ?=
IN_ENVIRONMENT := .venv/bin/python
LOCK_MAKER := uv==0.13.9

.DEFAULT_GOAL := help
.NOTPARALLEL:
.PHONY: help demo story test types lint unit pythons explore mutants bench-blocked bench-catching-up bench-changing-members bench-cluster bench-cluster-kills bench-cluster-machines bench-crash bench-durable bench-expiry bench-hard-clients bench-invitations bench-large-store bench-large-values bench-latency bench-members bench-restarts bench-simulator bench-trail bench-transfers bench-virtual bench-watchers \
	environment lock clean remake

help: ## list what can be made
	@sed -n 's/^\([a-z-]*\):[^#]*## /\1\t/p' Makefile | awk -F '\t' '{ printf "  make %-18s %s\n", $$1, $$2 }'

demo: story ## the same as `make story`

story: environment ## five replicas under the simulator: elections, load, a kill, a partition and loss, live
	@$(IN_ENVIRONMENT) -m simulator story

test: types lint unit ## all that must hold: types, lint, unit; stops at the first that fails

types: environment ## mypy, strict, over all code and tests/typing; the stubs of pykka against pykka
	$(IN_ENVIRONMENT) -m mypy --config-file mypy.ini
	$(IN_ENVIRONMENT) -m mypy.stubtest pykka --ignore-missing-stub --mypy-config-file mypy.ini

lint: environment ## ruff: rules, and format
	$(IN_ENVIRONMENT) -m ruff check .
	$(IN_ENVIRONMENT) -m ruff format --check .

unit: environment ## pytest, on every core
	$(IN_ENVIRONMENT) -m pytest --numprocesses auto --dist loadfile --no-loadscope-reorder

pythons: environment ## what depends on the interpreter, with each other Python from 3.11 to 3.14 that is here
	@tools/try-pythons

explore: environment ## a thousand random scenarios in virtual time, on every core
	@$(IN_ENVIRONMENT) -m simulator explore

mutants: environment ## classic Raft bugs, put into copies of the code: which are found? runs/mutants.md says (takes long)
	@mkdir -p runs && $(IN_ENVIRONMENT) -m tests.mutants --afresh --out runs/mutants.md

bench-blocked: environment ## 1,000 clients that wait for something to take: what do they cost the others?
	@$(IN_ENVIRONMENT) -m benchmarks.blocked

bench-catching-up: environment ## a follower that missed 100,000 entries takes the snapshot: what do clients notice?
	@$(IN_ENVIRONMENT) -m benchmarks.catching_up

bench-cluster: environment ## durable writes and reads a second of a cluster, in turns with etcd where that is installed (3 minutes)
	@$(IN_ENVIRONMENT) -m benchmarks.cluster

bench-cluster-kills: environment ## a real cluster whose nodes are killed, stopped and cut off under load: is anything lost? (3 minutes)
	@$(IN_ENVIRONMENT) -m benchmarks.cluster_kills

bench-changing-members: environment ## five machines: nodes join, leave, are replaced and move under load (2 minutes)
	@$(IN_ENVIRONMENT) -m benchmarks.changing_members

bench-cluster-machines: environment ## the same on three machines with TLS: can anybody between them read along? (2 minutes)
	@$(IN_ENVIRONMENT) -m benchmarks.cluster_machines

bench-crash: environment ## 200 power cuts under load, with real processes and disks: is anything lost? (13 minutes)
	@$(IN_ENVIRONMENT) -m benchmarks.crash

bench-durable: environment ## what a disk costs: entries to a commit under saturation, latency of a single put
	@$(IN_ENVIRONMENT) -m benchmarks.durable

bench-expiry: environment ## 1,000,000 keys run out in the same second: how soon are they gone, and who waits? (4 minutes)
	@$(IN_ENVIRONMENT) -m benchmarks.expiry

bench-hard-clients: environment ## clients that are many, slow, greedy or gone half way: what do the others notice? (2 minutes)
	@$(IN_ENVIRONMENT) -m benchmarks.hard_clients

bench-invitations: environment ## three machines join by invitations, renew their certificates, and refuse one that was removed (2 minutes)
	@$(IN_ENVIRONMENT) -m benchmarks.invitations

bench-large-store: environment ## 1 GB of values: how soon is a node back, and what do clients notice? (5 minutes, 6 GB of disk)
	@$(IN_ENVIRONMENT) -m benchmarks.large_store

bench-large-values: environment ## values of 8 MB among small ones: who waits for them?
	@$(IN_ENVIRONMENT) -m benchmarks.large_values

bench-latency: environment ## median latency of steady writes, in turns with the least program that could do it
	@$(IN_ENVIRONMENT) -m benchmarks.latency

bench-members: environment ## keys with 1,000,000 members: what does one more cost, and who waits for a deletion? (5 minutes)
	@$(IN_ENVIRONMENT) -m benchmarks.members

bench-restarts: environment ## 1,000,000 entries: do directory and memory stay bounded, how soon is a replica back? (3 minutes)
	@$(IN_ENVIRONMENT) -m benchmarks.restarts

bench-simulator: environment ## all bars under the simulator: messages, latency, failover, size (26 minutes)
	@$(IN_ENVIRONMENT) -m benchmarks.simulator

bench-trail: environment ## what the audit trail costs: latency with all recorded, throughput with the events
	@$(IN_ENVIRONMENT) -m benchmarks.trail

bench-transfers: environment ## leadership is handed over under load: how long do clients wait?
	@$(IN_ENVIRONMENT) -m benchmarks.transfers

bench-virtual: environment ## how much faster than real time runs in virtual time are, on one core
	@$(IN_ENVIRONMENT) -m benchmarks.virtual

bench-watchers: environment ## 10 watchers, 10 writers, 200 kills: does each see each change once? (10 minutes; far longer on a slow machine)
	@$(IN_ENVIRONMENT) -m benchmarks.watchers

environment: .venv/.complete ## .venv, with all that is pinned

.venv/.complete: requirements.lock tools/make-environment $(shell $(IN_ENVIRONMENT) -c 1 2>/dev/null || echo remake)
	@tools/make-environment $(PYTHON)

lock: ## requirements.lock anew, with the newest versions that pyproject.toml allows
	@scratch=$$(mktemp -d) && trap 'rm -rf "$$scratch"' EXIT && \
	$(or $(PYTHON),python3) -m venv "$$scratch" && \
	"$$scratch/bin/python" -m pip install --quiet --disable-pip-version-check $(LOCK_MAKER) && \
	"$$scratch/bin/uv" pip compile --quiet --no-config --universal --python-version 3.11 --extra dev --upgrade \
		--generate-hashes --no-emit-index-url --no-emit-find-links --custom-compile-command 'make lock' \
		--output-file requirements.lock pyproject.toml

clean: ## remove the environment and all caches; recorded runs stay
	rm -rf .venv .pythons .mypy_cache .pytest_cache .ruff_cache .hypothesis
	find . -name __pycache__ -type d -prune -exec rm -rf {} +
