# Strongroom. `make` prints what there is.
#
# Everything is plain Go but for the PKCS#11 binding, which is cgo: gcc has to be there. `make run` and `make test`
# install what they need of Debian's packages; Go itself is looked for and not installed.

SHELL       := /bin/bash
.SHELLFLAGS := -o pipefail -ec
.DEFAULT_GOAL := help

export PATH := $(PATH):/usr/local/go/bin
export CGO_ENABLED := 1
# Programs, tests and linters share their compiler flags. Otherwise, each would compile all packages again.
export GOFLAGS := -trimpath $(filter-out -trimpath,$(shell PATH="$(PATH)" go env GOFLAGS 2>/dev/null))
# The rack that a package's tests share gets this hardware.
export STRONGROOM_HARDWARE = $(HARDWARE)
# A program that is built with the race detector would else sleep for a second before it ends.
export GORACE := atexit_sleep_ms=0 suppressions='$(CURDIR)/.ci/false-races'

# The version is in appliance/internal/base/release. VERSION=... replaces it in "make build", and RELEASE=... in the package.
LDFLAGS   := $(if $(VERSION),-X main.version=$(VERSION))
TESTFLAGS ?=
PACKAGES  ?= ./...
STAGE     ?=
BENCHFLAGS ?=
HARDFLAGS ?=
FUZZTIME  ?= 10s
SOAKTIME  ?= 10m
OUTAGES   ?= 20
INTEROP   ?= 100000
RACK      ?= run
HARDWARE  ?=
TOOL      := go tool -modfile=tests/tools/go.mod

# Tests keep their files in memory if 4 GB are free there and programs may run from it: they sync thousands of times.
IN_MEMORY = $(shell findmnt -nb -o AVAIL,OPTIONS /dev/shm 2>/dev/null | awk '$$1 > 4e9 && !/noexec/ { print "TMPDIR=/dev/shm"; exit }')
# Many tests wait for elections or pages, so more packages and tests run at once than there are cores. "make lint" runs go vet.
AT_ONCE = $$(($$(nproc) + 2))
GOTEST = $(IN_MEMORY) GOGC=400 go test -vet=off -p $(AT_ONCE) -parallel $(AT_ONCE) -timeout 1h
# Ends a line of GOTEST. It shows what plain "go test" shows, and then the slowest and the skipped tests. -v turns it off.
SUMMARY = $(if $(filter -v -json,$(TESTFLAGS)),,-json | go run ./tests/internal/summary)
# Without STRONGROOM_BINARY, each package would build the program for itself.
WITH_PROGRAMS = STRONGROOM_BINARY=$(CURDIR)/bin/test/strongroom

.PHONY: help
help:
	@awk -F ':.*## ' '/^##@ / { printf "%s%s\n", gap, substr($$0, 5); gap = "\n" } \
		/^[a-z0-9-]+:.*## / { printf "  make %-14s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

##@ Every day

.PHONY: run
run: install-run ## Power up three virtual appliances in ./run, a directory, and the portal with its app; HARDWARE=tpm gives them TPMs
	@echo 'building the programs; the first time, that takes some minutes' >&2
	@$(MAKE) --silent --no-print-directory rack-programs 2>&1 | sed '/^go: downloading /d' >&2
	@exec bin/firmware-sim up --rack $(RACK) --demo --hardware '$(HARDWARE)'

.PHONY: quick
quick: go-version ## Run the tests that start no node; installs nothing, and skips those that lack a program
	$(GOTEST) -short $(TESTFLAGS) $(PACKAGES) $(SUMMARY)

.PHONY: test
test: install-unit test-programs ## Run the unit and in-process tests, and sign in through three real nodes (PACKAGES=./hsm/... TESTFLAGS='-v -run X' to choose)
	$(WITH_PROGRAMS) $(GOTEST) $(TESTFLAGS) $(PACKAGES) $(SUMMARY)

.PHONY: lint
lint: go-version ## Check formatting (gofumpt), go vet, staticcheck and scripts; govulncheck where its database is reached
	@.ci/install-debian lint
	@.ci/lint

.PHONY: fmt
fmt: go-version ## Format the code
	$(TOOL) gofumpt -w $$(git ls-files '*.go')

# The order matters: later generators read the output of package api.
.PHONY: generate
generate: go-version ## Write all generated files: the API's specification and client, the app, and the manual's references
	go generate ./api/... ./...

##@ Before a feature counts as finished (".ci/run full" runs these)

.PHONY: e2e
e2e: install-test test-programs ## Run the tests of "make test" and the slow ones: racks, scripts, browsers and random histories
	$(WITH_PROGRAMS) $(GOTEST) -tags e2e $(TESTFLAGS) $(PACKAGES) $(SUMMARY)

# The race detector keeps the cores busy. More tests at once would starve each other, and miss the product's timeouts.
.PHONY: race
race: AT_ONCE = $$(nproc)
race: install-test go-version ## Run the tests that need only one process under the race detector
	$(GOTEST) -race $(TESTFLAGS) $(PACKAGES) $(SUMMARY)

.PHONY: smoke
smoke: package ## Build the Debian package, and sign in through its PAM module and its programs without installing them
	@.ci/install-debian run tpm
	STRONGROOM_PACKAGE="$(CURDIR)/bin/$$(appliance/package/build --name).deb" go test -tags packaged -count=1 -run Packaged $(TESTFLAGS) ./tests/...

.PHONY: release-check
release-check: install-release-check go-version ## Build a sample of the release from the package of "make smoke", and check types for Windows and macOS
	@.ci/release-check

.PHONY: install-test
install-test: ## Install the Debian packages that "make e2e" needs

##@ Build and install

.PHONY: build
build: rack-programs ## Build the programs into ./bin
	CGO_ENABLED=0 go build -ldflags '$(LDFLAGS)' -o bin/ ./appliance/cmd/strongroom-verify

.PHONY: package
package: install-package go-version ## Build the Debian package, a tarball and their bill of materials into ./bin
	@appliance/package/build bin

.PHONY: install
install: package ## Build the Debian package and install it on this machine; needs root or sudo
	@.ci/install-debian file "bin/$$(appliance/package/build --name).deb"

.PHONY: manual
manual: go-version ## Render the manual as HTML with search into ./bin/manual
	rm -rf bin/manual
	go run ./appliance/package/internal/htmlmanual appliance/docs bin/manual

.PHONY: image
image: install-image go-version ## Build the appliance's disk image, its installer and its update into ./bin/image; IMAGE_KEYS=FOLDER signs them; needs root
	@appliance/image/build bin/image

.PHONY: release
release: install-release go-version ## Build packages, container images and programs for laptops into ./bin/release; RELEASE_KEY=FILE signs them
	@appliance/package/release

.PHONY: clean
clean: ## Remove what was built (./run stays: it has a cluster's state; remove it by hand)
	rm -rf bin

##@ Long tests

.PHONY: long
long: install-test test-programs ## Run many more random cases, then nodes under the race detector, then racks on TPMs; takes hours (STAGE=list names its parts)
	@$(WITH_PROGRAMS) $(IN_MEMORY) .ci/long '$(STAGE)' $(TESTFLAGS)

.PHONY: fuzz
fuzz: install-test go-version ## Fuzz every parser for FUZZTIME each (default 10s)
	@.ci/fuzz $(FUZZTIME)

.PHONY: soak
soak: install-run build ## Break nodes for SOAKTIME (default 10m) while codes are sent to all of them at once
	STRONGROOM_BINARY=$(CURDIR)/bin/strongroom STRONGROOM_SOAK=$(SOAKTIME) \
		go test -tags e2e,soak -count=1 -v -timeout 0 -run TestSoak ./firmware-sim

.PHONY: verify-hard
verify-hard: install-run go-version ## Break nodes in thousands of ways, plant faults in the code, and write tests/REPORT.md; takes over an hour
	go run ./tests/hard $(HARDFLAGS)

.PHONY: interop
interop: install-interop go-version ## Have programs of other vendors use and judge it (INTEROP=100000 verifications); needs root
	STRONGROOM_INTEROP=$(INTEROP) go test -tags interop -count=1 -v -timeout 2h $(TESTFLAGS) ./tests/interop
	domain=$$(mktemp -d) && trap 'rm -rf "$$domain"' EXIT && STRONGROOM_SAMBA=$$domain \
		go test -tags e2e -count=1 -timeout 2h -run Directory $(TESTFLAGS) ./...
	go test -tags e2e,interop -count=1 -v -timeout 2h -run Interop $(TESTFLAGS) ./...

.PHONY: year
year: install-interop go-version ## Run nodes and clients for a year under a shifted clock
	$(IN_MEMORY) go test -tags interop -count=1 -v -timeout 2h $(TESTFLAGS) ./tests/interop/year

.PHONY: debian
debian: install-debian go-version ## Install, use, upgrade and purge the package on new machines with Debian 12 and 13; needs root
	go test -tags debian -count=1 -v -timeout 2h $(TESTFLAGS) ./tests/debian

.PHONY: kernel-test
kernel-test: install-kernel go-version ## Share a TPM between a node and other programs, on Debian's kernel in QEMU; needs root on amd64
	go test -tags kernel -count=1 -v -timeout 1h $(TESTFLAGS) ./tests/kernel

.PHONY: image-test
image-test: install-image-test go-version ## Boot the image in QEMU with Secure Boot and a TPM: install, pair, attack, update and erase it; needs root
	@appliance/image/fetch
	@appliance/image/programs
	@tests/image/fetch-last-release
	go test -tags image -exec 'unshare --net' -count=1 -v -timeout 4h $(TESTFLAGS) ./tests/image

.PHONY: release-test
release-test: install-release-test go-version ## Use the files of "make release" with rpm, runc, QEMU and Wine; needs root on amd64
	@tests/release/fetch
	go test -buildmode=pie -tags release -exec 'unshare --net --mount' -count=1 -v -timeout 30m $(TESTFLAGS) ./tests/release

##@ Measure

.PHONY: bench
bench: install-run build ## Measure what sign-ins cost a TPM, and three nodes beside three of Vault; tests/bench/README.md has the BENCHFLAGS
	go run ./tests/bench $(BENCHFLAGS)

.PHONY: outages
outages: install-run build ## Measure how long clients wait when a node fails, OUTAGES times in each way (default 20)
	STRONGROOM_BINARY=$(CURDIR)/bin/strongroom STRONGROOM_OUTAGES=$(OUTAGES) \
		go test -tags e2e,soak -count=1 -v -timeout 0 -run TestOutages ./firmware-sim

# Steps of the targets above.

.PHONY: rack-programs
rack-programs: go-version
	GOGC=400 go build -ldflags '$(LDFLAGS)' -o bin/ ./appliance/cmd/strongroom{,-module} ./firmware-sim/cmd/firmware-sim

# Go's test cache repeats a test if a program that it starts has a new modification time. "go build" sets that time even
# if nothing has changed, and "install -C" doesn't.
.PHONY: test-programs
test-programs: go-version
	GOGC=400 go build -buildvcs=false -tags failpoints -ldflags '-s -w' -o bin/test-build/ ./appliance/cmd/strongroom{,-module}
	install -C -D -t bin/test bin/test-build/strongroom{,-module}

.PHONY: install-run install-unit install-interop install-package install-debian install-image install-image-test go-version
.PHONY: install-kernel install-release install-release-check install-release-test
install-run:
	@.ci/install-debian run $(HARDWARE)
install-unit install-test install-interop install-package install-debian install-image install-image-test install-kernel install-release install-release-check install-release-test:
	@.ci/install-debian $(@:install-%=%)
go-version:
	@.ci/go-version
