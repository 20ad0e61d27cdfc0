# Strongroom. `make` prints what there is.
#
# Everything is plain Go but for the PKCS#11 binding, which is cgo: gcc has to be there. `make run` and `make test`
# install what they need of Debian's packages; Go itself is looked for and not installed.

SHELL       := /bin/bash
.SHELLFLAGS := -o pipefail -ec
.DEFAULT_GOAL := help

export PATH := $(PATH):/usr/local/go/bin
export CGO_ENABLED := 1
# Tests that start nodes give them this hardware.
export STRONGROOM_HARDWARE = $(HARDWARE)
# A program that is built with the race detector would else sleep for a second before it ends.
export GORACE := atexit_sleep_ms=0 suppressions='$(CURDIR)/.ci/false-races'

# The version is in appliance/internal/release. VERSION=... replaces it in "make build", and RELEASE=... in the package.
LDFLAGS   := $(if $(VERSION),-X main.version=$(VERSION))
TESTFLAGS ?=
BENCHFLAGS ?=
HARDFLAGS ?=
FUZZTIME  ?= 10s
SOAKTIME  ?= 10m
OUTAGES   ?= 20
INTEROP   ?= 100000
RACK      ?= run
HARDWARE  ?=
BASE      ?= HEAD
TOOL      := go tool -modfile=tests/tools/go.mod

.PHONY: help
help: ## Print this
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  make %-8s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

.PHONY: run
run: install-run build ## Power up three virtual appliances in ./run, a directory, and the portal with its app; HARDWARE=tpm gives them TPMs
	@exec bin/firmware-sim up --rack $(RACK) --demo --hardware '$(HARDWARE)'

.PHONY: build
build: go-version ## Build the programs into ./bin
	go build -trimpath -ldflags '$(LDFLAGS)' -o bin/ ./appliance/cmd/strongroom ./firmware-sim/cmd/firmware-sim
	CGO_ENABLED=0 go build -trimpath -ldflags '$(LDFLAGS)' -o bin/ ./appliance/cmd/strongroom-verify

.PHONY: package
package: install-package go-version ## Build the Debian package, a tarball and their bill of materials into ./bin
	@appliance/package/build bin

.PHONY: smoke
smoke: install-run package ## Build the Debian package, and sign in through its PAM module and its program without installing them
	STRONGROOM_PACKAGE="$(CURDIR)/bin/$$(appliance/package/build --name).deb" go test -tags packaged -count=1 ./tests/pam ./tests/docs

.PHONY: install
install: package ## Build the Debian package and install it on this machine; needs root or sudo
	@.ci/install-debian file "bin/$$(appliance/package/build --name).deb"

# Programs of other vendors judge in "make interop", and new machines in "make debian".
TESTED = $(shell PATH="$(PATH)" go list ./... | sed 's/^strongroom.internal/./' | grep -Ev '/tests/(interop|debian)')
# These packages start nodes or other programs. They mostly wait, for elections and for pages, so the longest begin first.
RACKS := ./tests/faults ./tests/browser ./appliance/cmd/strongroom ./tests/manual ./tests/e2e ./tests/compat ./tests/tpm \
	./appliance/internal/provision ./firmware-sim ./firmware-sim/cmd/firmware-sim ./cluster/audit/archive ./tests/postgres
# The portal and the connectors serve many strangers at once. The packages below these folders count too.
CONNECTORS := $(addprefix ./appliance/internal/,connect portal helpdesk directory guard letters mail report texts) ./appliance/internal/httpserver ./api/lemonldap ./api/web
# They and these packages have most of the concurrency. "make long" gives all others the race detector too, and the nodes.
RACED = ./cluster ./cluster/internal/peer ./cluster/node ./api/client ./api/radius ./api/siem ./api/demo ./hsm ./hsm/process ./cluster/memo \
	./hsm/pkcs11 ./hsm/tpm ./appliance/internal/backups ./appliance/internal/bulk $(filter $(CONNECTORS) $(CONNECTORS:=/%),$(TESTED))
# Most tests of these packages send one request after the other. The race detector sees those as ordered, and makes them four times as
# expensive. So only the tests in CONCURRENT get it: they have parallel requests, streams, or work in the background. Each test runs once.
PARTLY_RACED := ./appliance/tests ./api
CONCURRENT := $(patsubst %,appliance/tests/%_test.go,site check push sync) \
	$(patsubst %,api/%_test.go,client_renewal cluster_clients http_guard http_listener http_stream log_public notices signins verifications_guessing)
CONCURRENT_TESTS = ^($(shell grep -ohP '^func \KTest\w+' $(CONCURRENT) | paste -sd '|'))$$
# "make test" spares the race detector the arithmetic of TLS, Pebble and Raft's encoding; "make long" doesn't. Without intrinsics, the
# detector still sees their atomic operations. Pebble's generic code is compiled into our packages too, and then fails checkptr.
RACE := -race $(foreach p,edwards25519 nistec mlkem bigmod sha3,-gcflags=crypto/internal/fips140/$(p)/...=-race=false) \
	$(foreach p,cockroachdb hashicorp/go-msgpack,'-gcflags=github.com/$(p)/...=-race=false -d=ssa/intrinsics/off') \
	$(foreach p,api appliance cluster firmware-sim tests,-gcflags=./$(p)/...=-d=checkptr=0)
# These packages take too long for "make quick": most of their tests start a node in the process, or make RSA keys.
SLOW := ./hsm/pkcs11 ./hsm/tpm ./cluster/node ./appliance/tests
# "make test" omits these unless TESTFLAGS has -run. Each takes real nodes through a restore or a key rotation, as other tests do.
LONG := TestScripts/(keytpm|oldbackup)$$|TestTheWrappingKeyChangesThoughProcessesDie|TestADamagedSeedDoesNotKeepAVersionAlive
LONG := $(LONG)|TestTheManualBringsAClusterBack|TestSeedsAreSealedAgainAtASlowModule
# Tests keep their files in memory if 4 GB are free there and programs may run from it: they sync thousands of times.
IN_MEMORY = $(shell findmnt -nb -o AVAIL,OPTIONS /dev/shm 2>/dev/null | awk '$$1 > 4e9 && !/noexec/ { print "TMPDIR=/dev/shm"; exit }')
CHOSEN = $(findstring -run,$(TESTFLAGS))
GOTEST = $(IN_MEMORY) GOGC=400 go test -vet=off -p $$(($$(nproc) + 1)) -timeout 30m $(if $(CHOSEN),,-skip '$(LONG)')

.PHONY: quick
quick: install-test go-version ## Run the tests that need no running nodes, without the race detector
	$(GOTEST) -short $(TESTFLAGS) $(filter-out $(RACKS) $(SLOW),$(TESTED))

# The packages in RACKS link nearly everything, and take minutes. So they run only if their own files have changed.
.PHONY: changed
changed: install-test go-version ## Run the tests of the packages that depend on what has changed since BASE (default: the last commit)
	@changed=$$(.ci/changed-packages $(BASE) $(RACKS)); \
		packages=$$(grep -Fx $(addprefix -e ,$(TESTED)) <<<"$$changed") || { echo "No test depends on the changes since $(BASE)."; exit; }; \
		$(GOTEST) $(TESTFLAGS) $$packages

# Nodes are built with failpoints. The tests with and without the race detector run in parallel, because both often wait.
# tests/primes has SoftHSM make RSA keys faster. It is built outside the checkout, where tests that run as another user can read it.
.PHONY: test
test: install-test go-version ## Also run the tests with real nodes, and those of RACED under the race detector (TESTFLAGS='-v -run X' to choose)
	go build -tags failpoints -ldflags '-s -w' -o bin/test/ ./appliance/cmd/strongroom
	@dir=$$(mktemp -d); trap 'rm -r "$$dir"' EXIT; chmod 755 "$$dir"; \
		gcc -O2 -Wall -shared -fPIC -Wl,-z,lazy -o "$$dir/primes.so" tests/primes/primes.c; \
		export LD_PRELOAD=$$dir/primes.so STRONGROOM_BINARY=$(CURDIR)/bin/test/strongroom; failed=0; \
		$(GOTEST) -p 2 $(RACE) $(TESTFLAGS) $(RACED) >bin/test/raced.log 2>&1 & raced=$$!; \
		{ $(GOTEST) -p 1 $(if $(CHOSEN),,-skip '$(CONCURRENT_TESTS)') $(TESTFLAGS) $(PARTLY_RACED) || failed=1; \
			$(GOTEST) -p 1 $(RACE) -run '$(CONCURRENT_TESTS)' $(TESTFLAGS) $(PARTLY_RACED) && exit $$failed; \
		} >bin/test/partly-raced.log 2>&1 & partly=$$!; \
		$(GOTEST) $(TESTFLAGS) $(RACKS) $(filter-out $(RACKS) $(RACED) $(PARTLY_RACED),$(TESTED)) | tee bin/test/plain.log || failed=1; \
		wait $$raced || failed=1; wait $$partly || failed=1; cat bin/test/{raced,partly-raced}.log; echo "The slowest packages:"; \
		awk -F '\t' '/^(ok|FAIL) *\t/ && $$3 ~ /^[0-9.]+s/ { printf "%6.0f s  %s\n", $$3, $$2 }' bin/test/{plain,raced,partly-raced}.log | sort -rn | sed -n 1,8p; \
		exit $$failed

# The rules of accounts are pure functions. The race detector could find nothing there, and would add an hour.
.PHONY: long
long: install-test go-version ## Run all tests and their nodes under the race detector, with all that random tests can try; takes over an hour
	go build -race -tags failpoints -o bin/race/ ./appliance/cmd/strongroom
	STRONGROOM_LONG=1 go test -timeout 1h $(TESTFLAGS) ./cluster/account
	STRONGROOM_LONG=1 STRONGROOM_BINARY=$(CURDIR)/bin/race/strongroom go test -race -timeout 3h $(TESTFLAGS) $(filter-out ./cluster/account,$(TESTED))
	STRONGROOM_HARDWARE=tpm STRONGROOM_BINARY=$(CURDIR)/bin/race/strongroom \
		go test -race -timeout 1h $(TESTFLAGS) ./tests/e2e ./tests/faults ./firmware-sim/cmd/...

.PHONY: lint
lint: go-version ## Check formatting (gofumpt), go vet, staticcheck and scripts; govulncheck where its database is reached
	@.ci/install-debian lint
	@.ci/lint

.PHONY: fmt
fmt: go-version ## Format the code
	$(TOOL) gofumpt -w $$(git ls-files '*.go')

.PHONY: bench
bench: install-run build ## Measure three nodes beside three of Vault on this machine; tests/bench/README.md has the BENCHFLAGS
	go run ./tests/bench $(BENCHFLAGS)

.PHONY: fuzz
fuzz: install-test go-version ## Fuzz every parser for FUZZTIME each (default 10s)
	@.ci/fuzz $(FUZZTIME)

.PHONY: soak
soak: install-run build ## Break nodes for SOAKTIME (default 10m) while codes are sent to all of them at once
	STRONGROOM_BINARY=$(CURDIR)/bin/strongroom STRONGROOM_SOAK=$(SOAKTIME) \
		go test -tags soak -count=1 -v -timeout 0 -run TestSoak ./firmware-sim

.PHONY: outages
outages: install-run build ## Measure how long clients wait when a node fails, OUTAGES times in each way (default 20)
	STRONGROOM_BINARY=$(CURDIR)/bin/strongroom STRONGROOM_OUTAGES=$(OUTAGES) \
		go test -tags soak -count=1 -v -timeout 0 -run TestOutages ./firmware-sim

.PHONY: interop
interop: install-interop go-version ## Have programs of other vendors use and judge it (INTEROP=100000 verifications); needs root
	STRONGROOM_INTEROP=$(INTEROP) go test -count=1 -v -timeout 40m $(TESTFLAGS) ./tests/interop
	domain=$$(mktemp -d) && trap 'rm -rf "$$domain"' EXIT && STRONGROOM_SAMBA=$$domain \
		go test -count=1 -timeout 30m -run Directory $(TESTFLAGS) $$(git grep -l rig.StartCompany -- '*_test.go' | xargs dirname | sort -u | sed 's|^|./|')
	go test -tags interop -count=1 -v -timeout 30m -run Interop $(TESTFLAGS) ./tests/faults ./tests/browser ./appliance/internal/workbook ./appliance/tests \
		./appliance/internal/provision

.PHONY: year
year: install-interop go-version ## Run nodes and clients for a year under a shifted clock; takes about 3 minutes
	$(IN_MEMORY) go test -count=1 -v -timeout 20m $(TESTFLAGS) ./tests/interop/year

.PHONY: debian
debian: install-debian go-version ## Install, use, upgrade and purge the package on new machines with Debian 12 and 13; needs root
	go test -count=1 -v -timeout 60m $(TESTFLAGS) ./tests/debian

.PHONY: verify-hard
verify-hard: install-run go-version ## Break nodes in thousands of ways, plant faults in the code, and write tests/REPORT.md; takes an hour
	go run ./tests/hard $(HARDFLAGS)

.PHONY: clean
clean: ## Remove what was built (./run stays: it has a cluster's state; remove it by hand)
	rm -rf bin

.PHONY: install-run install-test install-interop install-package install-debian go-version
install-run:
	@.ci/install-debian run $(HARDWARE)
install-test install-interop install-package install-debian:
	@.ci/install-debian $(@:install-%=%)
go-version:
	@.ci/go-version
