#!/usr/bin/env bash
# Tests guard/redisstore on the current Redis and on Valkey, which .ci/setup installs. The other
# steps use the system's redis-server.
#
#	.ci/servers.sh [GO-TEST-ARGUMENT]...
#
# Any test can start these servers:
#
#	HOLDFAST_REDIS_SERVER=~/.cache/holdfast/valkey-server/bin/valkey-server go test ./cmd/...
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. .ci/lib.sh

bash .ci/setup redis-current valkey
export HOLDFAST_TEST_STRICT=1 # Tests that cannot find their server must fail, not skip.
failed=
for name in redis-server valkey-server; do
	export HOLDFAST_REDIS_SERVER=${XDG_CACHE_HOME:-$HOME/.cache}/holdfast/$name/bin/$name
	"$HOLDFAST_REDIS_SERVER" --version && (cd guard/redisstore && test_selected -timeout 15m "$@") || failed="$failed $HOLDFAST_REDIS_SERVER"
done
if [ -n "$failed" ]; then
	echo "servers: failed on$failed" >&2
	exit 1
fi
