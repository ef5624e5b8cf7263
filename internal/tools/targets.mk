# The targets that few need, and their settings. The Makefile includes this file.

SCRIPTS = internal/tools/scripts

.PHONY: clients installed gavel-verify self promise sim-load sim-money lineage churn budget adversary machines real-clients bazel7 bzlmod real-managers chart kubernetes cgroup2 container chaos cover-reapi fuzz bench-builds bench-start bench-reapi bench-ceiling bench-gate bench-warm footprint profile-reapi pictures proto bin/bench

## Releases

# Systems that get the client's commands. make cross and make dist both build them here, so that each is compiled once.
CLIENTS ?= darwin-arm64 darwin-amd64 windows-amd64

clients: ## gavel for macOS and Windows, in bin/clients/SYSTEM
	@set -e; for system in $(CLIENTS); do \
		echo "building bin/clients/$$system"; \
		GOOS=$${system%-*} GOARCH=$${system#*-} $(GO) build -ldflags "$(LDFLAGS) $(RELEASE)" -o bin/clients/$$system/ ./cmd/gavel; \
	done

# As root there may be no Go: make install takes what make build left, unless a source is newer.
bin/gavel: go.mod $(wildcard verify/page/parts/*.* internal/base/webstyle/*) $(shell find */ -name '*.go' ! -name '*_test.go')
	$(MAKE) build

installed: ## the package of dist/ in an empty Debian, used by an ordinary user (needs root and debootstrap)
	@sh packaging/installed

gavel-verify: checker ## the small program that checks bundles and logs, built from verify/ alone
	$(GO) build -o bin/gavel-verify ./verify/cmd/gavel-verify

JOBS ?= test

self: build ## gavel tests, releases, checks and rebuilds the checked-out commit; JOBS= leaves the tests out, TOOLS=DIR builds in that image; not in CI
	@sh $(SCRIPTS)/self $(JOBS)

## Long tests

# How long make promise begins new farms.
FOR ?= 30m

promise: $(INIT) ## simulated farms with liars, before every checker; FOR=1h is longer than the 30 minutes; a part of make long
	$(GO) test $(TAGS) -vet=off -count=1 -timeout 0 ./internal/testkit/sim -v -run TestPromise -args -promise-for $(FOR) -promise-steps 1000

# What make sim-load is told: LOAD='-load-for 1m -load-alone 100 -load-profiles /tmp' for a short run of single builds.
LOAD ?=

sim-load: $(INIT) ## 500 workers, 50 accounts and 250 actions a second for ten simulated minutes, beside a tenth of that
	$(GO) test $(TAGS) -vet=off -count=1 -timeout 0 ./internal/testkit/sim -v -run TestLoad -args -load-accounts 50 -load-for 10m $(LOAD)

sim-money: ## 1,000 kills and replays at each step of deposits, transfers and payouts; SEED=7 for others
	GAVEL_TEST_WHOLE=1 $(GO) test -vet=off -count=1 -timeout 0 ./internal/money/payments -v -run TestKillsAndReplays

lineage: $(INIT) ## Bazel runs 2,000 actions; a program of 1,000 is proved and one of 200 confirmed; KEEP=DIR keeps the proof
	GAVEL_TEST_WHOLE=1 $(GO) test $(TAGS) -vet=off -count=1 -timeout 0 ./internal/e2e/reapi -v -run TestFromAProgramToItsSources -args -keep-proof "$(if $(KEEP),$(abspath $(KEEP)))"

# Workers of make churn: in the simulator, as processes, and at one time.
SIMULATED ?= 10000
PROCESSES ?= 600
AT_ONCE   ?= 50

churn: $(INIT) ## workers come and go while builds run; it measures waits, so it needs a quiet machine
	$(GO) test $(TAGS) -vet=off -count=1 -timeout 0 ./internal/testkit/sim -v -run TestChurn -args -workers $(SIMULATED) -at-once $(AT_ONCE)
	$(GO) test $(TAGS) -vet=off -count=1 -timeout 0 ./internal/e2e/operating -v -run TestChurn -args -quiet -workers $(PROCESSES) -at-once $(AT_ONCE)

budget: $(INIT) ## 40 invocations of Bazel, of 50 MB each, pass through a store of 200 MB (needs root and Bazel)
	$(GO) test $(TAGS) -vet=off -count=1 -timeout 0 ./internal/e2e/reapi -v -run TestInvocationsPassThroughASmallStore -args -store-mb 200 -invocations 40

# How long make adversary searches, and what else gavel lab attack is told: ATTACK='--lane spot --colluders 3'.
SEARCH ?= 5m
ATTACK ?=

adversary: build ## search for what a dishonest coalition gains by the market's rules; SEARCH=1h ATTACK='--rules 1' for more
	bin/gavel lab attack --for $(SEARCH) $(ATTACK)

# What make machines plays; compose wants the image of make dist.
PLAYS ?= mirror s3 upgrade clients mixed

machines: build ## farms of a dozen machines in network namespaces: founded, damaged, restored, upgraded (needs root)
	@sh $(SCRIPTS)/machines $(PLAYS)

# The script sees CLIENTS only if the user has set it, and so never the systems above.
real-clients: build ## Bazel 7, Siso, recc and Justbuild build, fail and prove on a farm, and the gate checks Bazel 7; CLIENTS=recc for one (needs root); not in CI
	@root=$$(sh $(SCRIPTS)/clients-root) && testdata/machines/real-clients.sh bin/gavel "$$root"
	@case " $${CLIENTS:-bazel} " in *" bazel "*) GO="$(GO)" sh $(SCRIPTS)/gate-in-root "$$(sh $(SCRIPTS)/clients-root)" ;; esac

bazel7: $(INIT) ## the gate, gavel bazel and the farm's compiler with Bazel 7; WHOLE=1 plays a week of 40 steps (needs root); not in CI
	@root=$$(sh $(SCRIPTS)/clients-root) && $(GO) test $(TAGS) -count=1 -vet=off -timeout 0 ./internal/e2e/reapi -v -run TestTheClientsCompilerDoesNotMatter -args -client-root "$$root"
	@root=$$(sh $(SCRIPTS)/clients-root) && GO="$(GO)" sh $(SCRIPTS)/gate-in-root "$$root"

bzlmod: $(INIT) ## gavel bazel in a workspace with Bzlmod and Debian's rule sets; WHOLE=1 tries each target and kind of action (needs root); not in CI
	@root=$$(sh $(SCRIPTS)/clients-root) && GO="$(GO)" sh $(SCRIPTS)/gate-in-root "$$root" TestBzlmod

real-managers: build ## go, npm, cargo, pip, Poetry and Meson of Debian sid build and test on a farm (needs root); not in CI
	@sh $(SCRIPTS)/real-managers

chart: ## the Helm chart, rendered and decoded with Kubernetes' types; not in CI
	$(GO) -C packaging/helm/test test -count=1 .

kubernetes: build ## ELASTIC.md in a real cluster of four nodes (needs root and .ci/tools); a part of make long
	@sh $(SCRIPTS)/machines kubernetes

cgroup2: build ## the units, a login session, AppArmor, limits and probes on Debian 13, under QEMU (needs root); a part of make long
	$(GO) build $(TAGS) -o bin/probe ./internal/testkit/sandboxescape/cmd
	$(GO) build -o bin/probe-inside ./internal/testkit/sandboxescape/inside
	@sh $(SCRIPTS)/cgroup2

container: ## make demo and make test of the checked-out commit in an ordinary container, as root and as a user (needs root, Docker and debootstrap)
	@GO="$(GO)" sh $(SCRIPTS)/container

ROUNDS ?= 3

chaos: build ## leader, follower and worker, each with eight faults, under a checked load; CELLS=leader:disk-hung for one (needs root)
	ROUNDS=$(ROUNDS) testdata/machines/chaos.sh bin/gavel $(CELLS)

cover-reapi: ## how much of the front end its own tests cover, without a farm; fails below 85 %
	@GO="$(GO)" sh $(SCRIPTS)/cover-reapi

# The inputs that fuzzing has found interesting. The next run goes on from them.
CORPUS ?= $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/gavel-corpus

fuzz: ## every fuzz target, for FUZZTIME each
	@GO="$(GO)" sh $(SCRIPTS)/fuzz "$(abspath $(CORPUS))" $(FUZZTIME)

## Benchmarks. BENCH=-h lists the flags of each, such as BENCH='-ways proxy -builds chain -runs 1 -keep'.

bin/bench: build
	$(GO) build $(TAGS) -o $@ ./internal/tools/bench

bench-builds: bin/bench ## builds of Bazel on farms, as ratios to the same builds without a farm; BENCH='-rtt 62ms' adds a network, '-ways gavel-bazel' times only gavel bazel (needs bazel and c++)
	@bin/bench builds $(BENCH)

bench-start: bin/bench ## the time from gavel submit to the command's start, with an auction; BENCH='-against FILE' compares with another gavel
	@bin/bench start $(BENCH)

bench-reapi: bin/bench ## executions a second and more, beside their limits: of private farms, or of ADDRESS=HOST:PORT
	@bin/bench reapi -address "$(ADDRESS)" $(BENCH)

bench-ceiling: bin/bench ## builds a second that one cluster settles with 10, 100 and 1,000 workers; BENCH='-against FILE' compares with another gavel
	@bin/bench ceiling $(BENCH)

bench-gate: bin/bench ## gavel confirm for 20,000 actions, as a ratio to that of OLD=PROGRAM; BENCH='-dir DIR' keeps the filled farm for later runs
	@bin/bench gate -old "$(OLD)" $(BENCH)

bench-warm: bin/bench ## gavel run without root after a change of one line in a Go program, as a ratio to a cold run
	@bin/bench warm $(BENCH)

footprint: bin/bench ## bytes and inodes that 20,000 actions in shifts and 1,000 single builds leave on a coordinator and the workers, by directory
	@bin/bench footprint $(BENCH)

profile-reapi: bin/bench ## where the processor time of a busy private farm goes, by cause (needs root and perf)
	@bin/bench profile

## Generated files

pictures: build ## the screenshots in docs/pictures (needs chromium, bazel, curl and libgtest-dev); PARTS=auction makes only that one
	@sh $(SCRIPTS)/pictures

proto: ## generated code of api/ (needs protoc)
	GOBIN=$(CURDIR)/bin $(GO) install google.golang.org/protobuf/cmd/protoc-gen-go@v1.36.12
	GOBIN=$(CURDIR)/bin $(GO) install google.golang.org/grpc/cmd/protoc-gen-go-grpc@v1.6.2
	PATH="$(CURDIR)/bin:$$PATH" protoc -I api --go_out=. --go_opt=module=gavel \
		--go-grpc_out=. --go-grpc_opt=module=gavel api/gavel/v1/*.proto
