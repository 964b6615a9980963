.DEFAULT_GOAL := help
.PHONY: help test check release lint mutate newest servers pin cover fuzz bench features year faults clientgo

help: ## show this list
	@awk -F ':.*## ' '/^[a-z]+:.*## / { printf "make %-8s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)
	@printf '\nTimes are for a fresh clone on two cores, with the dependencies in the build cache.\nAfter a change to one of these, also run bash .ci/check.sh with its steps:\n\n'
	@awk -F ' *[|] *' '/^#/ { on = /Further steps/ } on && $$3 ~ /`/ { gsub(/`/, ""); print "  " $$2 "\n      " $$3 }' CONTRIBUTING.md

test: ## test the main module, in 2 minutes; installs redis-server where it is missing
	@bash .ci/test.sh

check: ## before a push, in 8 minutes: lint, API, race detector, contracts, the last release
	@bash .ci/check.sh

release: ## daily and before a release, in 130 minutes: every test in full, newest dependencies, mutants ...
	@bash .ci/check.sh release

lint: ## gofmt, go mod tidy, golangci-lint, and go vet for other platforms
	@bash .ci/check.sh format tidy vet lint

mutate: ## of make release: break each promise; a test must notice. ARGS=quorum for some
	@go run -C internal/lab ./mutate/run $(ARGS)

newest: ## of make release: test with the newest release of each dependency
	@bash .ci/newest.sh

servers: ## of make release: test on the current Redis and on Valkey. ARGS='-run TestContract'
	@bash .ci/servers.sh $(ARGS)

pin: ## make the other public modules require the current main. ARGS=v0.4.0 for a tag or commit
	@bash .ci/pin.sh $(ARGS)

cover: ## statement coverage of guard, guard/redisstore, retry and fence: 90 % each
	@bash .ci/cover.sh

fuzz: ## run every fuzz target for FUZZTIME (30s) each
	@bash .ci/fuzz.sh

bench: ## us, other lock libraries and the bare client side by side on two Redis versions, or ARGS='-against COMMIT'
	cd internal/bench && go run . $(ARGS)

features: ## round trips, allocations and time of each feature on Redis, PostgreSQL and etcd. ARGS='-f Remember' for some
	cd internal/bench && go run ./features $(ARGS)

clientgo: ## of make release: kubestore beside client-go's election: exclusion, requests and hand-over time
	@bash .ci/setup kube-apiserver etcd
	cd internal/lab/clientgo && HOLDFAST_TEST_LONG=1 go test -count=1 -vet=off -v -gcflags='k8s.io/...=-N -l -dwarf=false' . $(ARGS)

year: ## simulate a year of jobs for every schedule and zone; make release plays five
	HOLDFAST_TEST_LONG=1 go test -C internal/lab -count=1 -v ./model/jobyear -run Year -all

faults: ## the long share of the fault suite
	cd internal/lab/faults && go run . $(ARGS)
