#!/usr/bin/env bash
# Defines the steps of check.sh, and runs one of them for it:
#
#	.ci/step.sh NAME[:ARGUMENT]
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. .ci/lib.sh

# Any newer release may find more, so an upgrade is a commit of its own.
golangci=github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v2.16.0

suites='^Test(Contract|Verbs|Fleet|Backend)$' # These tests run the suites of guardtest.

# Each -timeout below only catches a hang, and is at least three times the usual duration.

format() {
	local wrong
	wrong=$(gofmt -l .)
	if [ -n "$wrong" ]; then
		echo "not as gofmt writes them:" "$wrong" >&2
		return 1
	fi
}

tidy() { each_module go mod tidy -diff; }

# For this system lint vets. Other modules are tests and examples, which may be
# for Unix only, and those of stores and frameworks, which leave the system to their dependencies.
vet() {
	GOOS=windows go vet ./...
	GOOS=darwin go vet ./...
	GOOS=linux GOARCH=386 go vet ./...
}

lint() { each_module go run "$golangci" run --config "$PWD/.golangci.yml" ./...; }

workflow() { bash .ci/workflow.sh; }

api() { bash .ci/api.sh; }

installs() { bash .ci/install.sh; }

# The race detector on the engine, Redis, Redlock and the middleware. It takes one package at a time,
# which leaves enough of the processor to the servers of the steps beside it. It skips the simulations
# that call tier.SlowUnderRace, which make test runs.
core() {
	local list
	list=$(go list ./guard/... ./middleware/... ./otelx/... ./fence/... ./retry/...)
	list=$(grep -vE "$timing|/(cas|casstore|kubestore|mysqlstore|pgstore|guardtest)$" <<<"$list")
	test_race "$list" -short -timeout 15m -p 1
}

# The suites of guardtest on real servers. make test has those of Redis.
contracts() {
	local dir status=0
	for dir in internal/lab/stores/*store $store_modules; do
		(cd "$dir" && test_selected -run "$suites" -short -timeout 10m) || status=1
	done
	return $status
}

# with_and_without_race DIRECTORY PACKAGES does for another module what make test and core do for the main one.
with_and_without_race() (
	cd "$1" || exit
	status=0
	test_some "$2" -short -timeout 10m || status=1
	test_race "$2" -short -timeout 10m || status=1
	exit $status
)

# The middlewares for frameworks, and the tests that run behind every router.
frameworks() {
	local dir status=0
	for dir in $framework_modules; do
		list=$(cd "$dir" && packages -v "$timing") && with_and_without_race "$dir" "$list" || status=1
	done
	with_and_without_race internal/examples ./routers || status=1
	return $status
}

# Stored data, a mixed fleet and the golden files, with the last release.
compat() { cd internal/lab && test_some ./compat/... -short -timeout 15m; }

# The import table, these scripts, whether each mutant still fits the code, and whether the table of network
# trouble has every store.
repo() { cd internal/lab && test_some './repo/... ./mutate ./stores/timing/network' -short -timeout 10m; }

# The suites of guardtest on a Redlock of real servers. The other tests of that package need an idle
# machine, so the step timing runs them.
redlock() { cd guard/redlock/timing && test_selected -run "$suites" -short -timeout 10m; }

race() {
	cd "$1"
	list=$(packages -v "$timing")
	if [ -z "$list" ]; then
		printf 'FAIL\t%s has no package for the race detector; those named timing run with timing:%s\n' "$1" "$1"
		return 1
	fi
	test_race "$list" -timeout 1h
}

# One package at a time, with nothing else running and without the race detector:
# that is what they bound.
timing_here() { list=$(packages "$timing") && test_some "$list" -timeout 30m -p 1; }
timing() { if [ -n "$1" ]; then cd "$1" && timing_here; else each_module timing_here; fi; }

# These run the real code in virtual time, on one goroutine at a time, so the race detector could only slow them.
simulations() { cd internal/lab/model && test_some ./... -timeout 2h; }

# The race step plays a few seeds, and a minute on each server.
billing_virtual() { cd internal/lab && test_some './billing -seeds 500' -run Virtual -timeout 3h; }
billing_real() { cd internal/lab && test_some './billing -length 10m' -run Real -timeout 1h; }

mutate() { go run -C internal/lab ./mutate/run; }

newest() { bash .ci/newest.sh; }

servers() { bash .ci/servers.sh; }

clientgo() { make clientgo; }

# The timing step plays on the other stores. The control group must then show two holders, which on
# MySQL only about one play in six does, and a forgotten lease, which on Redis one in fifty does.
lottery() {
	local play=(go run -C internal/lab ./faults lottery -seed "${HOLDFAST_TEST_SEED:-1}" -memory 0 -redis 0 -postgres 0 -etcd 0 -zookeeper 0) status=0
	"${play[@]}" -mysql 40 -mariadb 0 -kubernetes 0 -logs || status=1
	"${play[@]}" -memory 500 -redis 500 -mysql 100 -mariadb 60 -kubernetes 24 -control || status=1
	return $status
}

# The race step has a single server. This one has an ensemble of three, and the benchmark.
zookeeper() {
	local play=(go run -C internal/lab ./faults lottery -seed "${HOLDFAST_TEST_SEED:-1}" -memory 0 -redis 0 -postgres 0 -etcd 0 -mysql 0 -mariadb 0 -kubernetes 0) status=0
	go test -C guard/zkstore -count=1 -timeout 30m -run 'Ensemble|Leader' -ensemble || status=1
	# A stable median needs at least 150 iterations, and with 100 callers those take most of 40 s.
	go test -C guard/zkstore -run '^$' -bench . -benchtime 40s || status=1
	"${play[@]}" -zookeeper 200 -logs || status=1
	"${play[@]}" -zookeeper 40 -control || status=1
	return $status
}

step=$1 started=$SECONDS
echo "== $step"
IFS=: read -r name argument <<<"$step"
set +e # In a condition, bash would go on after a command of the step that failed.
(set -e; "$name" "$argument")
status=$?
echo "== $step: $((SECONDS - started)) s"
exit $status
