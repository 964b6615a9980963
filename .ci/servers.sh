#!/usr/bin/env bash
# Tests guard/redisstore on the newest Redis and the newest Valkey that Debian has:
#
#	.ci/servers.sh [GO-TEST-ARGUMENT]...
#
# They are unpacked into .servers, with the libraries that they need; nothing is
# installed. Remove that folder to get newer ones. Any test can start them:
#
#	HOLDFAST_REDIS_SERVER=$PWD/.servers/valkey-server go test ./cmd/...
#
# It needs Debian 12 or newer. Elsewhere it does nothing, and fails if CI is set.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. .ci/lib.sh
dir=$PWD/.servers

# archive prints the address from which this machine gets Debian's packages.
archive() {
	local suite
	suite=$(. /etc/os-release 2>/dev/null && [ "$ID" = debian ] && echo "$VERSION_CODENAME") || return 0
	apt-get update --print-uris | sed -n "s|^'\(.*\)/dists/$suite/InRelease' .*|\1|p" | head -n 1
}

# unpack ARCHIVE: apt works in $dir alone, and finds nothing installed there, so that
# all libraries come along.
unpack() {
	local apt=$dir/apt package
	mkdir -p "$apt"/{lists,archives}/partial
	touch "$apt/status"
	echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $1 testing main" >"$apt/sources"
	cat >"$apt/conf" <<-END
		Dir::Etc::sourcelist "$apt/sources";
		Dir::Etc::sourceparts "/dev/null";
		Dir::State "$apt";
		Dir::State::status "$apt/status";
		Dir::Cache "$apt";
		Debug::NoLocking "true";
	END
	export APT_CONFIG=$apt/conf
	apt-get update -qq
	apt-get install -qq -y --no-install-recommends --download-only redis-server valkey-server
	for package in "$apt"/archives/*.deb; do dpkg-deb -x "$package" "$dir"; done
	rm -r "$apt"
}

# starter SERVER writes a script that starts it with the libraries beside it, which
# are newer than the machine's.
starter() {
	local lib
	lib=$(dirname "$dir"/usr/lib/*/ld-linux*)
	printf '#!/bin/sh\nexec %s --library-path %s %s "$@"\n' "$lib"/ld-linux* "$lib" "$dir/usr/bin/$1" >"$dir/$1"
	chmod +x "$dir/$1"
}

if [ ! -x "$dir/valkey-server" ]; then
	from=$(archive)
	if [ -z "$from" ]; then
		echo "servers: NOT TESTED WITH THE NEWEST REDIS AND VALKEY: this is no Debian" >&2
		[ -z "${CI:-}" ] || exit 1
		exit 0
	fi
	rm -rf "$dir"
	unpack "$from"
	starter redis-server
	starter valkey-server
fi
failed=0
for server in redis-server valkey-server; do
	export HOLDFAST_REDIS_SERVER=$dir/$server
	"$HOLDFAST_REDIS_SERVER" --version
	test_some ./guard/redisstore -timeout 15m "$@" || failed=$((failed + 1))
done
exit "$failed"
