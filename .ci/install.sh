#!/usr/bin/env bash
# Installs the public modules and the command as a user does, outside the checkout and without
# replace directives, and takes a lock with each: first from a git URL, then from module zips.
# It tests the working tree, and needs the full history.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. .ci/lib.sh
checkout=$PWD fixtures=$PWD/.ci/testdata/install

fail() {
	echo "install: $*" >&2
	exit 1
}

clean_up() {
	local server
	for server in $(jobs -p); do kill "$server" || true; done
	wait
	rm -rf "$work"
}

# await LOG TEXT waits up to a minute for a server to log the text.
await() {
	local limit=$((SECONDS + 60))
	until grep -qsi "$2" "$1"; do
		[ $SECONDS -lt $limit ] || fail "a server did not start: $(cat "$1")"
		sleep 0.1
	done
}

# Redis and etcd listen only on sockets in the current directory.
start_servers() {
	local client=unix://etcd:0 peer=unix://peer:0
	"${HOLDFAST_REDIS_SERVER:-redis-server}" --port 0 --unixsocket redis.sock --save '' >redis.log 2>&1 &
	"$etcd" --listen-client-urls $client --advertise-client-urls $client --listen-peer-urls $peer \
		--initial-advertise-peer-urls $peer --initial-cluster default=$peer >etcd.log 2>&1 &
	./zookeeper zookeeper.address >zookeeper.log 2>&1 &
	await zookeeper.log 'ready to serve'
	await redis.log 'ready to accept connections'
	await etcd.log 'ready to serve client requests'
}

# snapshot commits the working tree to a clone, so that the checkout stays as it is.
snapshot() (
	git clone --quiet --bare --shared . "$work/repository"
	export GIT_DIR=$work/repository GIT_WORK_TREE=$PWD GIT_INDEX_FILE=$work/index
	git read-tree HEAD
	git add --all
	commit=$(git -c user.name=install -c user.email= commit-tree -p HEAD -m Snapshot "$(git write-tree)")
	git update-ref refs/heads/main "$commit"
	git symbolic-ref HEAD refs/heads/main
)

floors() { grep -v '^#' "$fixtures/floors.txt"; }

# version_in DIRECTORY MODULE prints the version that the service there has selected.
version_in() { go -C "$1" list -m -f '{{.Version}}' "$2"; }

# pin_of DIRECTORY prints the version of the main module that the module there requires.
pin_of() { sed -n "s,^[[:space:]]*$module \(v[^ ]*\)$,\1,p" "$checkout/$1/go.mod"; }

# try_package PACKAGE VERSION SOCKET FIXTURE... adds the package to a service that is on the oldest
# supported dependencies, and runs the service. Its directory has the package's name.
try_package() (
	package=$1 name=${1##*/} version=$2 socket=$3
	shift 3
	rm -rf "$name"
	mkdir "$name"
	cd "$name"
	printf 'module service\n\ngo 1.27.0\n\nrequire (\n%s\n)\n' "$(floors)" >go.mod
	for fixture; do cp "$fixtures/$fixture" .; done
	go get "$module/$package@$version" 2>get.log || fail "$(cat get.log)"
	if grep '^go: upgraded' get.log; then fail "adding $name upgrades a service; see $fixtures/floors.txt"; fi
	go mod tidy 2>tidy.log || fail "$(cat tidy.log)"
	if [ -f "$checkout/$package/go.mod" ]; then
		pin=$(pin_of "$package")
		# The go command silently takes a newer version if the pinned one lacks a package.
		if [ "$(version_in . "$module")" != "$pin" ] || ! go build "$module/$package"; then
			fail "$name does not build against $pin, which it requires; run make pin"
		fi
	fi
	go run . "$work/$socket"
	echo "ok  $name"
)

# try_store STORE VERSION SOCKET
try_store() { try_package "guard/$1" "$2" "$3" main.go "$1.go"; }

# try_framework DIRECTORY VERSION locks a route on Redis.
try_framework() { try_package "$1" "$2" redis.sock "${1##*/}.go" redisstore.go; }

# try_command VERSION: a second run under the lock of the first must exit with 75, for "held".
try_command() {
	local status=0 run=("$GOBIN/holdfast" run --store "unix://$work/redis.sock" --wait 0s installed --)
	go install "$module/cmd/holdfast@$1"
	"${run[@]}" env -i "${run[@]}" /bin/sh -c : 2>run.log || status=$?
	[ $status = 75 ] || fail "a second holdfast run exited with $status, want 75: $(cat run.log)"
	"${run[@]}" true
	echo "ok  holdfast"
}

# try_etcd_command VERSION installs the build with etcd as docs/command.md says. Only that build
# objects to the URL's path, which it does without connecting.
try_etcd_command() (
	mkdir etcd-command
	cd etcd-command
	go mod init build 2>get.log
	go get -tool "$module/guard/etcdstore/cmd/holdfast@$1" 2>get.log || fail "$(cat get.log)"
	pin=$(pin_of guard/etcdstore)
	[ "$(version_in . "$module")" = "$pin" ] || fail "the command is missing from $pin; run make pin"
	go install tool
	"$GOBIN/holdfast" run --store "unix://$work/redis.sock" installed -- true
	[[ $("$GOBIN/holdfast" ls --store etcd://etcd.invalid/path 2>&1) == *'has no path'* ]] || fail "the command lacks etcd"
	echo "ok  holdfast with etcd"
)

for dir in $pinned_modules; do
	pin=$(pin_of "$dir")
	revision=$pin
	if [[ $pin =~ [0-9]{14}-([0-9a-f]{12})$ ]]; then revision=${BASH_REMATCH[1]}; fi
	git merge-base --is-ancestor "$revision" HEAD ||
		fail "$dir requires $pin, which is not an ancestor of HEAD; fetch the full history, or run make pin"
done

bash .ci/setup redis-server zookeeper
etcd=$(go -C .ci/tools/etcd tool -n go.etcd.io/etcd/server/v3)

# The path is the same on every run, because the build cache is keyed by source directory.
work=${TMPDIR:-/tmp}
work=${work%/}/holdfast-install-$(pwd | cksum | cut -d ' ' -f 1)
mkdir -m 700 "$work" || fail "remove $work unless another run is using it"
trap clean_up EXIT
snapshot
go build -o "$work/zookeeper" .ci/testdata/zookeeper.go
query=latest
[ -z "$(git tag --list '*v[0-9]*')" ] || query=main # With tags, "latest" is not the snapshot.
cd "$work"
start_servers

# The user's module cache is only read, as a proxy, so that no unpublished version gets into it.
GOPROXY=file://$(go env GOMODCACHE)/cache/download,$(go env GOPROXY)
GOFLAGS="$(go env GOFLAGS) -modcacherw"
PATH=$(go env GOROOT)/bin:$PATH
export GOPROXY GOFLAGS GOMODCACHE=$work/modules GOBIN=$work/bin GOWORK=off GOTOOLCHAIN=local

echo "from a git URL:"
export GONOPROXY=${module%/*} GONOSUMDB=${module%/*} GIT_ALLOW_PROTOCOL=file GIT_CONFIG_GLOBAL=$work/gitconfig
git config --file "$work/gitconfig" "url.file://$work/repository.insteadOf" "https://$module"
try_store redisstore $query redis.sock
try_store etcdstore $query etcd:0
try_store zkstore $query zookeeper.address
for dir in $framework_modules; do try_framework "$dir" $query; done
try_command $query
try_etcd_command $query
main_version=$(version_in redisstore "$module")
etcdstore_version=$(version_in etcdstore "$module/guard/etcdstore")
zkstore_version=$(version_in zkstore "$module/guard/zkstore")

# The go command has packed the zips as a proxy would. They are now the only source.
echo "from module zips:"
mv modules/cache/download proxy
rm -rf modules repository bin
export GOPROXY=file://$work/proxy GONOPROXY=none GOSUMDB=off
# Each nested module needs an empty cache: with GONOPROXY set, go get misses it if the same version
# of its parent is already there.
try_store etcdstore "$etcdstore_version" etcd:0
rm -rf modules
try_store zkstore "$zkstore_version" zookeeper.address
for dir in $framework_modules; do
	version=$(version_in "${dir##*/}" "$module/$dir")
	rm -rf modules
	try_framework "$dir" "$version"
done
try_store redisstore "$main_version" redis.sock
try_command "$main_version"
