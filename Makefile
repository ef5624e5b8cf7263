# Two commands for a fresh machine with Go and make: make demo, make test.
# docs/CONTRIBUTING.md says what each target needs.

include internal/tools/settings.mk

.PHONY: build checker install dist clean demo test ready announce quick check cross journeys sim probe race long bench FORCE

## The program

build: $(INIT) checker ## the one binary, with PID 1 of its sandboxes and the checker for browsers inside
	$(GO) build $(TAGS) -ldflags "$(LDFLAGS) $(RELEASE)" -o bin/gavel ./cmd/gavel

# Go knows best whether PID 1 is out of date, so it is always asked.
sandbox/%/embed/init.bin: FORCE
	@mkdir -p $(@D)
	$(GO) build -ldflags "-s -w" -o $@ ./sandbox/$*/init

# The checker names no commit, so it is linked and compressed again only when its own code changes.
checker: ## verify/ as WebAssembly, which verify/page embeds
	GOOS=js GOARCH=wasm GOWASM= $(GO) build -buildvcs=false -ldflags "-s -w" -o bin/checker.wasm ./verify/cmd/checker
	@mkdir -p $(CHECKER) && cat "$$($(GO) env GOROOT)/lib/wasm/wasm_exec.js" >$(CHECKER)/wasm_exec.js
	@gzip -dc $(CHECKER)/checker.wasm.gz 2>/dev/null | cmp -s - bin/checker.wasm || gzip -9n <bin/checker.wasm >$(CHECKER)/checker.wasm.gz

install: bin/gavel ## the program, its manual pages, completions, documents and systemd units, in PREFIX
	@sh packaging/install "$(DESTDIR)$(PREFIX)" "$(DESTDIR)$(ZSHDIR)" "$(PREFIX)"

dist: ## a release in dist/: .deb, .tar.gz, image, clients for macOS and Windows, and their checksums; VERSION=1.2.3, or the tag's
	@sh packaging/dist "$(VERSION)"

clean:
	rm -rf bin dist sandbox/native/embed sandbox/container/embed $(CHECKER)

## The first two commands

demo: ready ## a farm on this machine, three builds, a cheat, a lost leader, and the proof of a file
	bin/demo/gavel demo

# internal/tools/runtests says in which order the tests run, and which of them Go's cache may answer for.
test: $(if $(IS_QUICK),,build) ready ## a farm that catches a forger and proves a file, and the packages' own tests; needs neither root nor Docker; QUICK= adds all that CI has
	@bin/demo/gavel doctor || test $$? = 1 # without a full sandbox, the tests that need one are left out and counted
	@test -e bin/skipped || echo "Fetching and compiling every package and its tests. With the tests that takes some minutes on a new machine, and less the next time."
	@$(RUN_TESTS) $(TESTED)
	@test -z "$(IS_QUICK)" || echo "make test QUICK= also runs the slow tests, and the packages that docs/CONTRIBUTING.md lists. So does CI."

ready: announce $(INIT)
	$(GO) build $(TAGS) -ldflags "-s -w" -o bin/demo/gavel ./cmd/gavel

announce:
	@command -v git >/dev/null || { echo "git is missing, and gavel's tests and its demonstration need it: apt-get install git" >&2; exit 1; }
	@test -e bin/demo/gavel || echo "Fetching and compiling gavel and the libraries that it uses. On a new machine that takes some 3 minutes with two processors; the next time it takes seconds."

## After each change

quick: $(INIT) $(if $(IS_QUICK),,build) ## gofmt, vet, staticcheck and the tests of the packages that a change touches, and repocheck; BASE=COMMIT says where the change begins
	@GO="$(GO)" STATICCHECK="$(STATICCHECK)" TAGS="$(TAGS)" BASE="$(BASE)" sh $(SCRIPTS)/quick env $(RUN_TESTS)

## What CI runs besides

check: $(INIT) ## gofmt, vet, also of the files for other systems, staticcheck and actionlint
	@unformatted=$$(gofmt -l .); test -z "$$unformatted" || { echo "gofmt -w these files:"; echo "$$unformatted"; exit 1; }
	$(GO) vet $(TAGS) ./...
	@GO="$(GO)" sh $(SCRIPTS)/vet-other-systems
	$(STATICCHECK) $(TAGS) ./...
	$(ACTIONLINT) .github/workflows/*.yml

journeys: build ## the pages of docs/journeys, two at a time, typed by ordinary users on machines in network namespaces (needs root)
	go build -o bin/futureclock ./internal/tools/futureclock
	sh .ci/tools
	@ls docs/journeys/*.md | xargs -P 2 -n 1 sh -c 'said=$$(testdata/machines/journey.sh bin/gavel $$0 2>&1); status=$$?; printf "== %s\n%s\n" $$0 "$$said"; exit $$status'

sim: $(INIT) ## farms in simulated time with failing networks, disks and machines; FARMS=40 BUILDS=500 FAULTS=250 takes half an hour
	$(GO) test $(TAGS) -vet=off -count=1 -timeout 0 ./internal/testkit/sim -v -run TestFarms -args -farms $(FARMS) -builds $(BUILDS) -faults $(FAULTS)

probe: $(INIT) ## escapes and exhaustion against every runner of this machine; PROBE=-v prints each; CI makes one in twenty
	@sh $(SCRIPTS)/need-sandboxes probe
	$(GO) build $(TAGS) -o bin/probe ./internal/testkit/sandboxescape/cmd
	bin/probe $(PROBE)

race: $(INIT) ## raftfsm, verify and the packages with concurrency, under the race detector; QUICK= adds the slow tests (needs a C compiler)
	GAVEL_TEST_QUICK=$(QUICK) CGO_ENABLED=1 $(GO) test -race $(TAGS) -vet=off $(SHORT) -count=1 -p $(PACKAGES) -timeout 60m -run '$(RUN)' $(RACED)

## Before a release

cross: clients ## compile and vet the clients for macOS and Windows, and all of gavel for linux/arm64; nothing is run
	@set -e; for system in $(CLIENTS); do export GOOS=$${system%-*} GOARCH=$${system#*-}; $(GO) vet $(CLIENT_PACKAGES); done
	GOOS=linux GOARCH=arm64 $(GO) build -o bin/linux-arm64/ ./cmd/gavel
	GOOS=linux GOARCH=arm64 $(GO) vet ./...

long: ## all that CI leaves out, with a new seed: hours; PARTS='upgrade fuzz' SEED=7 repeats some parts
	@bash $(SCRIPTS)/long $(PARTS)

bench: bin/bench ## each promised figure, as a ratio to a limit measured in the same run
	@sh $(SCRIPTS)/need-sandboxes bench
	@bin/bench figures

include internal/tools/targets.mk
