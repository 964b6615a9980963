#!/usr/bin/env bash
# Fails if the API of a public module has changed incompatibly since a release in
# internal/lab/compat/releases.txt, except as .ci/api/RELEASE.txt lists. It also fails for a deprecated
# name, since what only old programs need is removed.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. .ci/lib.sh

apidiff=golang.org/x/exp/cmd/apidiff@v0.0.0-20261211212107-2c960c75c82f
releases=$(grep '^[^#]' internal/lab/compat/releases.txt)

for release in $releases; do
	if ! git cat-file -e "$release^{commit}"; then
		echo "api: release $release is not in this checkout. In a shallow clone, run: git fetch --unshallow" >&2
		exit 1
	fi
done

if git grep -nE '//[[:space:]]*Deprecated:' -- '*.go' ':!*.pb.go' >&2; then
	echo "api: remove these names instead of deprecating them, and list the removals in .ci/api" >&2
	exit 1
fi

tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
GOBIN=$tmp go install "$apidiff"

# run_apidiff ARGUMENTS...: hides the list of ignored internal packages, unless apidiff fails.
run_apidiff() { "$tmp/apidiff" -m "$@" 2>"$tmp/log" || { cat "$tmp/log" >&2 && return 1; }; }

# export_api DIRECTORY FILE
export_api() (cd "$1" && run_apidiff -w "$2" "$(go list -m)")

for release in $releases; do
	mkdir "$tmp/$release"
	git archive "$release" | tar -xf - -C "$tmp/$release" --exclude '*_test.go' # Nobody can import a package of tests.
done

passed=0 failed=0
for dir in . $pinned_modules; do
	export_api "$dir" "$tmp/new"
	for release in $releases; do
		[ -f "$tmp/$release/$dir/go.mod" ] || continue # The module is newer than this release.
		export_api "$tmp/$release/$dir" "$tmp/old"
		# apidiff exits with 0 even if it finds incompatible changes, so its output decides.
		changes=$(run_apidiff -incompatible "$tmp/old" "$tmp/new")
		if [ -f ".ci/api/$release.txt" ]; then
			changes=$(grep -vxFf ".ci/api/$release.txt" <<<"$changes" || [ $? = 1 ])
		fi
		if [ -z "$changes" ]; then
			passed=$((passed + 1))
		else
			printf 'api: %s is incompatible with release %s:\n%s\n' "$(go list -C "$dir" -m)" "$release" "$changes" >&2
			failed=$((failed + 1))
		fi
	done
done
echo "$passed passed, $failed failed in $SECONDS s"
[ "$failed" = 0 ]
