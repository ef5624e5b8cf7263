# Two commands for a fresh machine with Go and make: make demo, make test.

GO         ?= go
FUZZTIME   ?= 10s
STATICCHECK = $(GO) run honnef.co/go/tools/cmd/staticcheck@v0.8.2
INIT        = sandbox/native/embed/init.bin sandbox/container/embed/init.bin
CHECKER     = verify/page/parts/made
# What starts goroutines or guards against them, with all of raftfsm and verify. Whole farms are left to make long.
ROOMS       = api cas coordinator daemon $(filter-out internal/e2e internal/repocheck,$(wildcard internal/*)) sandbox worker
RACED      ?= ./raftfsm/... ./verify/... $$(sh .ci/packages '\bgo (func|[a-z][A-Za-z]*[.(])|\.Go\(|\bsync\.' $(ROOMS))
# What is another thing with these tags.
TAGGED      = $$(sh .ci/packages '^//go:build .*(itest|gavel_init)' api cas cmd internal lab sandbox verify worker)
TAGS        = -tags itest,gavel_init
# Tests wait for a part of their time, so more packages than processors run at once.
PACKAGES    = $$(($$(getconf _NPROCESSORS_ONLN || echo 2) + 2))
# Go starts packages in their order. Those that wait most come first and apart from each other,
# so that something else is compiled meanwhile.
WAITING     = ./coordinator/consensus ./raftfsm/... ./coordinator ./verify/... ./coordinator/publish ./sandbox/... ./cas/... ./cmd/gavel/commands ./api/... ./worker/...

# make demo and make test give Go no flags, so they and a plain go test ./PACKAGE compile each package once.
# All other targets compile as a release does: statically, and without paths or debuggers' tables.
ifneq ($(filter-out demo test,$(or $(MAKECMDGOALS),build)),)
export CGO_ENABLED = 0
export GOFLAGS := $(filter-out -trimpath,$(shell $(GO) env GOFLAGS 2>/dev/null)) -trimpath -gcflags=all=-dwarf=false
endif
# The compiler then collects its garbage less often. What it writes is the same.
export GOGC ?= 400

# Long tests try a part of their cases, and always the same part. SEED=N chooses another one.
# WHOLE=1 tries all cases, and also runs the tests that call part.Long.
export GAVEL_TEST_SEED = $(or $(SEED),1)
# The property tests' library would take 0 as a request for a random seed.
export RAPID_SEED = $(patsubst 0,1,$(GAVEL_TEST_SEED))
export GAVEL_TEST_WHOLE = $(WHOLE)
SHORT = $(if $(WHOLE),,-short)
# make test leaves out the tests that call part.Slow. It also leaves out those of internal/testkit but promtext,
# and those below cmd/gavel but commands, because most of their time is linking. QUICK= runs all, as CI does.
QUICK ?= 1
REST   = $$($(GO) list -find ./... | grep -vE "/internal/e2e$(if $(and $(QUICK),$(if $(WHOLE),,1)),|/(lab/kit|testkit|cmd/gavel)/)") ./internal/testkit/promtext

# A release's version, such as 1.2.3; without it gavel says what Go noted of the checkout.
VERSION ?=
LDFLAGS ?=
RELEASE = $(if $(VERSION),-X gavel/cmd/gavel/cli.release=$(VERSION:v%=%))

# Where make install puts things, below DESTDIR if that is given.
PREFIX ?= /usr/local
ZSHDIR ?= $(PREFIX)/share/zsh/site-functions

.PHONY: build self checker clients cross install dist installed ready gavel-verify demo test sim sim-load sim-money lineage churn budget adversary itest journeys machines chaos chart cgroup2 probe check cover-reapi race long bench bench-builds bench-reapi footprint profile-reapi pictures proto fuzz clean FORCE

# Go's cache ignores -toolexec, so a flag without effect keeps these objects apart from those of a plain go build.
TRIMMED = -toolexec 'sh "$(CURDIR)/packaging/trim-includes"' -asmflags=github.com/consensys/...=-D=TRIMMED

build: $(INIT) checker ## the one binary, with PID 1 of its sandboxes and the checker for browsers inside
	$(GO) build $(TRIMMED) -tags gavel_init -ldflags "$(LDFLAGS) $(RELEASE)" -o bin/gavel ./cmd/gavel

# Go knows best whether PID 1 is out of date, so it is always asked.
sandbox/%/embed/init.bin: FORCE
	@mkdir -p $(@D)
	$(GO) build -ldflags "-s -w" -o $@ ./sandbox/$*/init

# The checker names no commit, so it is linked and compressed again only when its own code changes.
checker: ## verify/ as WebAssembly, which verify/page embeds
	GOOS=js GOARCH=wasm GOWASM= $(GO) build -buildvcs=false -ldflags "-s -w" -o bin/checker.wasm ./verify/cmd/checker
	@mkdir -p $(CHECKER) && cat "$$($(GO) env GOROOT)/lib/wasm/wasm_exec.js" >$(CHECKER)/wasm_exec.js
	@gzip -dc $(CHECKER)/checker.wasm.gz 2>/dev/null | cmp -s - bin/checker.wasm || gzip -9n <bin/checker.wasm >$(CHECKER)/checker.wasm.gz

# Systems that get the client's commands. make cross and make dist both build them here, so that each is compiled once.
CLIENTS ?= darwin-arm64 darwin-amd64 windows-amd64

clients: ## gavel for macOS and Windows, in bin/clients/SYSTEM
	@set -e; for system in $(CLIENTS); do \
		echo "building bin/clients/$$system"; \
		GOOS=$${system%-*} GOARCH=$${system#*-} $(GO) build -ldflags "$(LDFLAGS) $(RELEASE)" -o bin/clients/$$system/ ./cmd/gavel; \
	done

cross: clients ## compile and vet gavel for macOS and Windows; nothing is run
	@set -e; for system in $(CLIENTS); do \
		GOOS=$${system%-*} GOARCH=$${system#*-} GO="$(GO)" sh .ci/vet-client; \
	done

# As root there may be no Go: what make build left is taken, unless a source is newer.
bin/gavel: go.mod $(wildcard verify/page/parts/*.* internal/base/style/*) $(shell find */ -name '*.go' ! -name '*_test.go')
	$(MAKE) build

install: bin/gavel ## the program, its manual pages, completions, documents and systemd units, in PREFIX
	@sh packaging/install "$(DESTDIR)$(PREFIX)" "$(DESTDIR)$(ZSHDIR)" "$(PREFIX)"

dist: ## a release in dist/: .deb, .tar.gz, image, clients for macOS and Windows, and their checksums; VERSION=1.2.3, or the tag's
	@sh packaging/dist "$(VERSION)"

installed: ## the package of dist/ in an empty Debian, used by an ordinary user (needs root and debootstrap)
	@sh packaging/installed

demo: ready ## a farm on this machine, three builds, one cheat, and the proof of a file
	@test -e bin/demo/gavel || echo "Fetching and compiling gavel and the libraries that it uses. On a new machine that takes some 3 minutes with two processors; the next time it takes seconds."
	$(GO) build -o bin/demo/gavel ./cmd/gavel
	bin/demo/gavel demo

# The farm runs first and alone, with no compiler beside it.
test: ready ## a farm that catches a forger and proves a file, and the packages' own tests but the slow ones; needs neither root nor Docker
	@test -e bin/tested || echo "Fetching and compiling every package and its tests. With the tests that takes some minutes on a new machine, and less the next time."
	$(GO) test -vet=off -count=1 ./internal/e2e
	GAVEL_TEST_QUICK=$(QUICK) $(GO) test -vet=off $(SHORT) -count=1 -timeout 30m -p $(PACKAGES) $(WAITING) $(REST)
	@test -z "$(QUICK)" -o -n "$(WHOLE)" || echo "Not run: the slow tests, which call part.Slow, the tests of internal/testkit, and those below cmd/gavel but commands. make test QUICK= runs them too, and so does CI."
	@mkdir -p bin && touch bin/tested

ready:
	@command -v git >/dev/null || { echo "git is missing, and gavel's tests and its demonstration need it: apt-get install git" >&2; exit 1; }
	@command -v unshare >/dev/null || { echo "unshare is missing, which checks for user namespaces: apt-get install util-linux" >&2; exit 1; }
	@unshare --map-root-user --mount --net true || { echo "This user cannot make user namespaces, in which builds run. Allow them as root: sysctl kernel.unprivileged_userns_clone=1, or on Ubuntu sysctl kernel.apparmor_restrict_unprivileged_userns=0" >&2; exit 1; }

# Farms of make sim, two at a time, and what happens in each.
FARMS  ?= 2
BUILDS ?= 250
FAULTS ?= 100

sim: ## farms in simulated time with failing networks, disks and machines; FARMS=40 BUILDS=500 FAULTS=250 takes half an hour
	$(GO) test -tags itest -vet=off -count=1 -timeout 0 ./internal/testkit/sim -v -run TestFarms -args -farms $(FARMS) -builds $(BUILDS) -faults $(FAULTS)

# What make sim-load is told: LOAD='-load-for 1m -load-alone 100 -load-profiles /tmp' for a short run of single builds.
LOAD ?=

sim-load: ## 500 workers, 50 accounts and 250 actions a second for ten simulated minutes, beside a tenth of that
	$(GO) test -tags itest -vet=off -count=1 -timeout 0 ./internal/testkit/sim -v -run TestLoad -args -load-accounts 50 -load-for 10m $(LOAD)

sim-money: ## 1,000 kills and replays at each step of deposits, transfers and payouts; SEED=7 for others
	GAVEL_TEST_WHOLE=1 $(GO) test -vet=off -count=1 -timeout 0 ./internal/money/books -v -run TestKillsAndReplays

lineage: $(INIT) ## Bazel runs 2,000 actions; a program of 1,000 is proved and one of 200 confirmed; KEEP=DIR keeps the proof
	GAVEL_TEST_WHOLE=1 $(GO) test $(TAGS) -vet=off -count=1 -timeout 0 ./internal/e2e/bazel -v -run TestFromAProgramToItsSources -args -keep-proof "$(if $(KEEP),$(abspath $(KEEP)))"

# Workers of make churn: in the simulator, as processes, and at one time.
SIMULATED ?= 10000
PROCESSES ?= 600
AT_ONCE   ?= 50

churn: ## workers come and go while builds run; it measures waits, so it needs a quiet machine
	$(GO) test -tags itest -vet=off -count=1 -timeout 0 ./internal/testkit/sim -v -run TestChurn -args -workers $(SIMULATED) -at-once $(AT_ONCE)
	$(GO) test -tags itest -vet=off -count=1 -timeout 0 ./internal/e2e/elastic -v -run TestChurn -args -quiet -workers $(PROCESSES) -at-once $(AT_ONCE)

budget: ## 40 invocations of Bazel, of 50 MB each, pass through a store of 200 MB (needs root and Bazel)
	$(GO) test $(TAGS) -vet=off -count=1 -timeout 0 ./internal/e2e/bazel -v -run TestInvocationsPassThroughASmallStore -args -store-mb 200 -invocations 40

# How long make adversary searches, and what else gavel lab attack is told: ATTACK='--lane spot --colluders 3'.
SEARCH ?= 5m
ATTACK ?=

adversary: build ## search for what a dishonest coalition gains by the market's rules; SEARCH=1h ATTACK='--rules 1' for more
	bin/gavel lab attack --for $(SEARCH) $(ATTACK)

itest: build ## what needs root, Docker, runc, crun, bubblewrap, debootstrap and .ci/tools; fails without them; of long tests a part
	@sh .ci/need-itest
	@GO="$(GO)" sh .ci/itest $(SHORT)

journeys: build ## the pages of docs/journeys, typed by ordinary users on machines in network namespaces (needs root)
	@set -e; for page in docs/journeys/*.md; do echo "== $$page"; testdata/machines/journey.sh bin/gavel $$page; done

# What make machines plays; compose wants the image of make dist.
PLAYS ?= mirror s3 upgrade clients

machines: build ## farms of a dozen machines in network namespaces: founded, damaged, restored, upgraded (needs root)
	@sh .ci/machines $(PLAYS)

# Where Docker starts no privileged container: CHART=-workers-as-processes.
CHART ?=

chart: build ## the Helm chart: rendered, decoded with Kubernetes' types, and run in containers (needs Docker and .ci/tools); not in CI
	$(GO) -C packaging/helm/test test -tags itest -count=1 -timeout 30m -v . $(CHART)

cgroup2: build ## the units, limits and probes on Debian's kernel and systemd, under QEMU (needs root); not in CI
	$(GO) build -tags gavel_init -o bin/probe ./internal/testkit/probe/cmd
	$(GO) build -o bin/probe-inside ./internal/testkit/probe/inside
	@sh .ci/cgroup2

ROUNDS ?= 3

chaos: build ## leader, follower and worker, each with eight faults, under a checked load; CELLS=leader:disk-hung for one (needs root)
	ROUNDS=$(ROUNDS) testdata/machines/chaos.sh bin/gavel $(CELLS)

JOBS ?= test

self: build ## gavel builds and tests the checked-out commit by .ci/gavel.toml, and the program is compared with make build's; JOBS= leaves the tests out; not in CI
	@sh .ci/self $(JOBS)

gavel-verify: checker ## the small program that checks bundles and logs, built from verify/ alone
	$(GO) build -o bin/gavel-verify ./verify/cmd/gavel-verify

probe: $(INIT) ## escapes and exhaustion against every runner of this machine; PROBE=-v prints each; CI makes one in twenty
	@sh .ci/need-itest probe
	$(GO) build -tags gavel_init -o bin/probe ./internal/testkit/probe/cmd
	bin/probe $(PROBE)

check: $(INIT) ## gofmt, vet and staticcheck, with and without the itest files
	@unformatted=$$(gofmt -l .); test -z "$$unformatted" || { echo "gofmt -w these files:"; echo "$$unformatted"; exit 1; }
	$(GO) vet $(TAGS) ./...
	$(GO) vet $(TAGGED)
	$(STATICCHECK) $(TAGS) ./...
	$(STATICCHECK) $(TAGGED)

cover-reapi: ## how much of the front end its own tests cover, without a farm; fails below 85 %
	@GO="$(GO)" sh .ci/cover-reapi

race: ## raftfsm, verify and the packages with concurrency, under the race detector; QUICK= adds the slow tests (needs a C compiler)
	GAVEL_TEST_QUICK=$(QUICK) CGO_ENABLED=1 $(GO) test -race -vet=off $(SHORT) -count=1 -p $(PACKAGES) -timeout 60m $(RACED)

long: ## all that CI leaves out, with a new seed: hours; PARTS='upgrade fuzz' SEED=7 repeats some parts
	@bash .ci/long $(PARTS)

# Package, pattern and runs; a few minutes in all. What is not listed promises nothing.
BENCHES = raftfsm:Apply:5x raftfsm:Batch:3x raftfsm:Growth:10x raftfsm/auction:Standing:50x raftfsm/draw:Domains:2000x raftfsm/beacon:.:0.3s verify/attest:Bundle:0.3s verify/audit:Audit:3x internal/proof/check:Check:10x verify/tlog:Append:100x cas/disk:Put:0.3s cas/inputs:Warm:10x coordinator/window:Page:15x coordinator/internal/lineageindex:Recall:300x \
	sandbox/native:Start:150x sandbox/docker:Start:10x sandbox/oci:Start:20x sandbox/clock:.:10x internal/e2e:IdleFarm:20x internal/e2e:Submits:1x internal/e2e:ThousandModules:2x internal/e2e:WarmEdit:5x internal/e2e/window:Replay:2x

bench: build ## each promised figure, as a ratio to a limit measured in the same run
	@sh .ci/need-itest bench
	@: >bin/bench.txt; for bench in $(BENCHES); do \
		set -- $$(echo $$bench | tr : ' '); echo "measuring $$1 $$2"; \
		$(GO) test -tags itest,gavel_init -vet=off -run '^$$' -bench "$$2" -benchtime $$3 -count=1 -timeout 10m ./$$1 >>bin/bench.txt 2>&1 || \
			{ cat bin/bench.txt; exit 1; }; \
	done
	@awk -f .ci/bench-table bin/bench.txt

# What make bench-builds is told: BENCH='-ways proxy -builds chain -runs 1 -keep'. BENCH=-h lists the flags.
BENCH ?=

bench-builds: build ## four builds of Bazel on farms, as ratios to the same builds without a farm (needs bazel and cc)
	$(GO) build -o bin/bench-builds ./internal/tools/bench
	@bin/bench-builds $(BENCH)

bench-reapi: build ## executions a second and more, beside their limits: of a private farm, or of ADDRESS=HOST:PORT
	@sh .ci/bench-reapi "$(ADDRESS)"

# What make footprint measures, and further flags for the gavel up of each: UP='--coordinators 1'.
FOOTPRINTS ?= shifts private priced
UP         ?=

footprint: build ## bytes and inodes that 20,000 actions in shifts and 1,000 single builds leave on a coordinator, by directory
	@UP="$(UP)" sh .ci/footprint $(FOOTPRINTS)

profile-reapi: build ## where the processor time of a busy private farm goes, by cause (needs root and perf)
	@sh .ci/profile-reapi

pictures: build ## the screenshots in docs/pictures (needs chromium, bazel and curl)
	@sh .ci/pictures

# The inputs that fuzzing has found interesting. The next run goes on from them.
CORPUS ?= $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/gavel-corpus

# Long inputs are minimised for a minute each by default, and nothing else is tried meanwhile.
fuzz: ## every fuzz target, for FUZZTIME each
	@set -e; for package in $$($(GO) list ./...); do \
		targets=$$($(GO) test -list '^Fuzz' $$package); \
		for target in $$targets; do case $$target in Fuzz*) \
			echo "$$package $$target"; \
			$(GO) test -run '^$$' -fuzz "^$$target\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 5x $$package -test.fuzzcachedir="$(abspath $(CORPUS))/$$package";; \
		esac; done; \
	done

proto: ## generated code of api/ (needs protoc)
	GOBIN=$(CURDIR)/bin $(GO) install google.golang.org/protobuf/cmd/protoc-gen-go@v1.36.12
	GOBIN=$(CURDIR)/bin $(GO) install google.golang.org/grpc/cmd/protoc-gen-go-grpc@v1.6.2
	PATH="$(CURDIR)/bin:$$PATH" protoc -I api --go_out=. --go_opt=module=gavel \
		--go-grpc_out=. --go-grpc_opt=module=gavel api/gavel/v1/*.proto

clean:
	rm -rf bin dist sandbox/native/embed sandbox/container/embed $(CHECKER)
