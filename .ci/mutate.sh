#!/usr/bin/env bash
# Breaks one promise at a time, in a copy of the code, and sees whether a test
# notices:
#
#	.ci/mutate.sh [WORD]    only patches whose name has WORD in it
#
# internal/lab/mutate/README.md tells how a patch is written.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. .ci/lib.sh
into_copy

# passes TEST: whether it passes on the unbroken code. Patches that name the same test share one run.
passes() {
	local out
	grep -qsxF "$1" .passed && return
	if ! out=$(bash -c "$1" 2>&1) || ! grep -q '^--- PASS' <<<"$out"; then
		echo "$out" >&2
		return 1
	fi
	echo "$1" >>.passed
}

# verdict PATCH TEST: applies the patch and prints what the test makes of it.
verdict() {
	local out
	if ! passes "$2"; then
		echo "NO SUCH TEST PASSES ANYWAY"
	elif ! git apply "$1"; then
		echo "DOES NOT APPLY"
	elif out=$(bash -c "$2" 2>&1); then
		echo "NOT NOTICED"
	elif ! grep -qE '^(--- FAIL|panic|fatal error): ' <<<"$out"; then
		echo "DOES NOT COMPILE"
	else
		echo "noticed"
	fi
}

noticed=0 missed=0
for patch in internal/lab/mutate/*"${1:-}"*.patch; do
	rule=$(sed -n 's/^# rule: //p' "$patch")
	test=$(sed -n 's/^# test: //p' "$patch")
	verdict=$(verdict "$patch" "$test -count=1 -vet=off -toolexec nice -failfast -timeout 1m -v")
	printf '%s: %s (%s)\n' "$verdict" "$rule" "$(basename "$patch")"
	if [ "$verdict" = noticed ]; then noticed=$((noticed + 1)); else missed=$((missed + 1)); fi
	git apply -R "$patch" 2>/dev/null || true # it may not have been applied
done
echo "$noticed passed, $missed failed in $SECONDS s"
[ "$missed" = 0 ]
