#!/usr/bin/env bash
# Tests guard/redisstore on the current Redis, which .ci/setup installs, and on the Redis and the
# Valkey of Debian testing, whose Redis is older:
#
#	.ci/servers.sh [GO-TEST-ARGUMENT]...
#
# Debian's are unpacked into .servers, with the libraries that they need. Remove that folder to get
# newer ones. Any test can start them:
#
#	HOLDFAST_REDIS_SERVER=$PWD/.servers/valkey-server go test ./cmd/...
#
# They need Debian 12 or newer. Elsewhere only the current Redis is tested, and the script fails if
# HOLDFAST_TEST_STRICT is set.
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
	local -x APT_CONFIG=$apt/conf
	apt-get update -qq
	apt-get install -qq -y --no-install-recommends --download-only redis-server valkey-server
	for package in "$apt"/archives/*.deb; do dpkg-deb -x "$package" "$dir"; done
	rm -r "$apt"
}

# starter SERVER writes a script that starts it with the libraries beside it, which
# are newer than the machine's. It finds them from its own path, so the checkout may move.
starter() {
	cat >"$dir/$1" <<-'END'
		#!/bin/sh
		usr=$(dirname "$0")/usr
		for loader in "$usr"/lib/*/ld-linux*; do
			exec "$loader" --library-path "${loader%/*}" "$usr/bin/${0##*/}" "$@"
		done
	END
	chmod +x "$dir/$1"
}

if [ ! -x "$dir/valkey-server" ]; then
	from=$(archive)
	if [ -n "$from" ]; then
		rm -rf "$dir"
		unpack "$from"
		starter redis-server
		starter valkey-server
	fi
fi

# Some tests start the Valkey of .ci/setup, whichever server the others run on.
bash .ci/setup redis-current valkey
servers=("${XDG_CACHE_HOME:-$HOME/.cache}/holdfast/redis-server/bin/redis-server")
failed=
if [ -x "$dir/valkey-server" ]; then
	servers+=("$dir/redis-server" "$dir/valkey-server")
else
	echo "servers: NOT TESTED WITH DEBIAN'S REDIS AND VALKEY: apt has no Debian archive under this system's codename" >&2
	[ "${HOLDFAST_TEST_STRICT:-0}" = 0 ] || failed=" Debian's"
fi

export HOLDFAST_TEST_STRICT=1 # Tests that cannot find their server must fail, not skip.
for server in "${servers[@]}"; do
	export HOLDFAST_REDIS_SERVER=$server
	"$server" --version && test_some ./guard/redisstore -timeout 15m "$@" || failed="$failed $server"
done
if [ -n "$failed" ]; then
	echo "servers: failed on$failed" >&2
	exit 1
fi
