# Go's flags and the lists of packages for the Makefile's targets.

GO         ?= go
FUZZTIME   ?= 10s
STATICCHECK = $(GO) run honnef.co/go/tools/cmd/staticcheck@v0.8.2
# Without the two other linters its result is the same on every machine.
ACTIONLINT  = $(GO) run github.com/rhysd/actionlint/cmd/actionlint@v1.7.12 -shellcheck= -pyflakes=
INIT        = sandbox/native/embed/init.bin sandbox/container/embed/init.bin
CHECKER     = verify/page/parts/made
# What starts goroutines or guards against them, with all of raftfsm and verify. Whole farms are left to make long.
CONCURRENT  = api cas coordinator $(filter-out internal/e2e internal/lab internal/repocheck internal/tools,$(wildcard internal/*)) sandbox worker
RACED      ?= ./raftfsm/... ./verify/... $$(sh .ci/packages '\bgo (func|[a-z][A-Za-z]*[.(])|\.Go\(|\bsync\.' $(CONCURRENT))
# The tests that make race runs, as a pattern of go test -run.
RUN         =
# The one tag of this machine's programs and tests. It embeds the programs of INIT.
TAG         = gavel_init
TAGS        = -tags $(TAG)
# Tests wait for a part of their time, so make race runs more packages than processors at once.
PACKAGES    = $$(($$(getconf _NPROCESSORS_ONLN || echo 2) + 2))
# The packages whose tests start farms, the longest first. No compiler runs beside them.
WITH_FARMS  = ./internal/e2e/... ./docs/examples ./cmd/gavel/commands ./cmd/gavel/cluster ./internal/kube
# Go starts packages in their order. Those that wait most come first and apart from each other,
# so that something else is compiled meanwhile.
WAITING     = ./coordinator/consensus ./raftfsm/... ./coordinator ./verify/... ./coordinator/logpublisher ./sandbox/... ./cas/... ./cmd/gavel/commands ./api/... ./worker/...

# Go's cache ignores -toolexec, so a flag without effect keeps these objects apart from those of a plain go build.
TRIMMED = '-toolexec=sh "$(CURDIR)/packaging/trim-includes"' -asmflags=github.com/consensys/...=-D=TRIMMED
# All targets compile as a release does: statically, and without paths or debuggers' tables. Each set of flags
# has its own objects in Go's cache, so with one set each package is compiled once.
export CGO_ENABLED = 0
export GOFLAGS := $(shell $(GO) env GOFLAGS 2>/dev/null) -trimpath -gcflags=all=-dwarf=false $(TRIMMED)
# The compiler then collects its garbage less often. What it writes is the same.
export GOGC ?= 400

# Long tests try a part of their cases, and always the same part. SEED=N chooses another one.
# WHOLE=1 tries all cases, and also runs the tests that call longtest.Long.
export GAVEL_TEST_SEED = $(or $(SEED),1)
# The property tests' library would take 0 as a request for a random seed.
export RAPID_SEED = $(patsubst 0,1,$(GAVEL_TEST_SEED))
export GAVEL_TEST_WHOLE = $(WHOLE)
SHORT = $(if $(WHOLE),,-short)
# make test leaves out the tests that call longtest.Slow, and these packages. QUICK= runs all, as CI does.
# The first three are no part of the product. A first build needs none of the next four, and most of the others' time is linking.
LEFT_OUT = testkit/|tools/|repocheck|lab|store/oldstore|deps|published|coordinator/[a-z]+|cmd/gavel/|e2e|examples
# It runs these all the same, and those that WAITING names.
KEPT_IN  = ./internal/testkit/promtext $(addprefix ./coordinator/,citokens farmtasks images members mirror service storage)
QUICK ?= 1
IS_QUICK = $(and $(QUICK),$(if $(WHOLE),,1))
TESTED   = $(WAITING) $(if $(IS_QUICK),$$($(GO) list -find ./... | grep -vE "/($(LEFT_OUT))") $(KEPT_IN),./...)
# Go's cache does not see the variables that a library reads when it starts, so other cases than the usual ones are never cached.
RUN_TESTS = GAVEL_TEST_QUICK=$(QUICK) $(GO) run ./internal/tools/runtests -go "$(GO)" $(TAGS) -farms "$(WITH_FARMS)" $(SHORT) \
	$(if $(IS_QUICK),-quick) $(if $(WHOLE)$(filter-out 1,$(GAVEL_TEST_SEED)),-uncached)

# A release's version, such as 1.2.3; without it gavel says 0.10-dev.
VERSION ?=
LDFLAGS ?=
RELEASE = $(if $(VERSION),-X gavel/cmd/gavel/cli.release=$(VERSION:v%=%))

# Where make install puts things, below DESTDIR if that is given.
PREFIX ?= /usr/local
ZSHDIR ?= $(PREFIX)/share/zsh/site-functions

# Farms of make sim, two at a time, and what happens in each.
FARMS  ?= 2
BUILDS ?= 250
FAULTS ?= 100

# The packages of this module that gavel has on the system of GOOS.
CLIENT_PACKAGES = $$($(GO) list -deps ./cmd/gavel | grep '^gavel/')
