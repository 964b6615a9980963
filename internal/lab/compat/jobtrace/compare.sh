#!/usr/bin/env bash
# Builds the seeded plays of this directory against a copy of one tree. A FILE=REPLACEMENT breaks the copy on purpose.
#
#   compare.sh REV|. BINARY [FILE=REPLACEMENT ...]
#
# Record the traces of the old commit, and compare the working tree with them:
#
#   compare.sh e39560a1 old && ./old -write traces
#   compare.sh . new && ./new -against traces
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../../../.." && pwd)
rev=$1 binary=$(realpath "$2")
shift 2
tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT
if [ "$rev" = . ]; then
  tar -c -C "$root" --exclude .git . | tar -x -C "$tree"
else
  git -C "$root" archive "$rev" | tar -x -C "$tree"
fi
cd "$tree"
mkdir -p internal/lab/compat/jobtrace
cp "$here"/*.go internal/lab/compat/jobtrace
for pair in "$@"; do cp "${pair#*=}" "${pair%%=*}"; done

# The jitter depends on the virtual time alone, and a play can pretend that many checks are waiting.
cat >internal/jitter/jitter.go <<'GO'
package jitter

import "time"

func Below(limit time.Duration) time.Duration {
	return time.Duration((uint64(time.Now().UnixNano()) * 0x9e3779b97f4a7c15 >> 8) % uint64(limit))
}

func Seed(uint64) func() { return func() {} }
GO
cat >guard/job/backlog.go <<'GO'
package job

func AddWaiting(n int64) { waiting.Add(n) }
GO

# Three limits of 30 s can end at the same instant, and then in any order. A few nanoseconds keep them apart.
sed -i -E 's/(outageLimit *= 30 \* time.Second)/\1 + 7/' guard/engine.go
sed -i -E 's/(WithTimeout\(ctx, (patience|outageLimit))\)/\1 - 3)/' guard/job/*.go

go test -C internal/lab ${RACE:+-race} -trimpath -vet=off -tags jobtrace ${COVER:+-coverpkg "$COVER"} -c -o "$binary" ./compat/jobtrace
