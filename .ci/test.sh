#!/usr/bin/env bash
# Tests the main module against real redis-servers. It needs Go and redis-server,
# which it installs where that is missing. What takes longer or needs more is in
# check.sh.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. .ci/lib.sh

# tally passes on what go test prints, and counts the packages.
tally() {
	local line passed=0 failed=0
	while IFS= read -r line; do
		case $line in
		*'[no test files]') continue ;;
		'ok  '*) passed=$((passed + 1)) ;;
		FAIL$'\t'*) failed=$((failed + 1)) ;;
		esac
		printf '%s\n' "$line"
	done
	echo "$passed passed, $failed failed in $SECONDS s"
}

bash .ci/setup redis-server
echo "building, which takes some minutes the first time, and testing:"
# Many tests wait for a server or a process, so more packages run at a time than there are
# processors, and those that wait longest start first.
slow='/guard/redisstore$|/internal/command/run$'
list=$(packages "$slow" && packages -v "$slow|$timing")
test_some "$list" -short -timeout 10m -p $(($(getconf _NPROCESSORS_ONLN) + 2)) | tally
