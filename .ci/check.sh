#!/usr/bin/env bash
# Checks everything that make test leaves out:
#
#	.ci/check.sh [format|tidy|vet|lint|workflow|api|installs|race|timing|model|mutate|newest|servers]...
#
# Without arguments it installs the tools that are missing, and does all of them.
# race:DIRECTORY tests one module.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. .ci/lib.sh

# Any newer release may find more, so an upgrade is a commit of its own.
golangci=github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v2.15.0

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
# for Unix only, and guard/etcdstore, which leaves the system to etcd's client.
vet() {
	GOOS=windows go vet ./...
	GOOS=darwin go vet ./...
	GOOS=linux GOARCH=386 go vet ./...
}

lint() { each_module go run "$golangci" run --config "$PWD/.golangci.yml" ./...; }

workflow() { bash .ci/workflow.sh; }

api() { bash .ci/api.sh; }

installs() { bash .ci/install.sh; }

# The models run on one goroutine each, so the race detector could only slow them.
race_here() { test_race "$(packages -v "$timing|$model")" -timeout 10m; }
race() { if [ -n "$1" ]; then cd "$1" && race_here; else each_module race_here; fi; }

# One package at a time, with nothing else running and without the race detector:
# that is what they bound.
timing_here() { test_some "$(packages "$timing")" -timeout 10m -p 1; }
timing() { each_module timing_here; }

model() { go test -C internal/lab -count=1 -timeout 10m ./model/...; }

mutate() { go run -C internal/lab ./mutate/run; }

newest() { bash .ci/newest.sh; }

servers() { bash .ci/servers.sh; }

# in_lanes N NICENESS runs the steps that it reads, N at a time, and prints the output of each when
# it has ended. It fails at the end if any has failed.
in_lanes() {
	# shellcheck disable=SC2016 # The inner shell expands these.
	nice -n "$2" xargs -n 1 -P "$1" bash -c '
		out=$(bash .ci/check.sh "$0" 2>&1 </dev/null)
		status=$?
		printf "%s\n" "$out"
		[ $status = 0 ]'
}

# Tests mostly wait for servers, so LANES steps run at a time, the longest first. The steps that
# only need the processor use what is left of it.
all_but_timing() {
	local static others status=0
	others=$(modules | sed '1d; s/^/race:/')
	in_lanes 1 19 <<<"format tidy vet lint workflow api model" &
	static=$!
	in_lanes "${LANES:-2}" 0 <<<"mutate race:. newest $others servers installs" || status=1
	wait "$static" || status=1
	return $status
}

if [ $# = 0 ]; then
	bash .ci/setup
	set -- all_but_timing timing
fi
passed=0 failed=
for step in "$@"; do
	echo "== $step"
	started=$SECONDS
	IFS=: read -r name argument <<<"$step"
	set +e # in a condition bash would go on after a command of the step that failed
	(set -e; "$name" "$argument")
	status=$?
	set -e
	if [ $status = 0 ]; then passed=$((passed + 1)); else failed="$failed $step"; fi
	echo "== $step: $((SECONDS - started)) s"
done
echo "$passed passed, $(($# - passed)) failed${failed:+ (${failed# })} in $SECONDS s"
[ -z "$failed" ]
