#!/usr/bin/env bash
# Sets the version of the main module that the other public modules require:
#
#	.ci/pin.sh [COMMIT|TAG]    by default the newest commit that HEAD shares with main
#
# Their users get that version unless they ask for a newer one. Move it when one of them needs
# something new from the main module, and after a fix that their users should have.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. .ci/lib.sh

commit=$(git rev-parse --verify "${1:-$(git merge-base HEAD main)}^{commit}")
if ! git merge-base --is-ancestor "$commit" main; then
	echo "pin: $commit is not on main, so users could not download it" >&2
	exit 1
fi

# Source: https://go.dev/ref/mod#pseudo-versions
suffix=$(TZ=UTC git log -1 --no-show-signature --format=%cd --date=format-local:%Y%m%d%H%M%S "$commit")-${commit:0:12}
tag=$(git describe --tags --abbrev=0 --match 'v[0-9]*' "$commit" 2>/dev/null || true)
if [ -z "$tag" ]; then
	version=v0.0.0-$suffix
elif [ "$(git rev-parse "$tag^{commit}")" = "$commit" ]; then
	version=$tag
elif [[ $tag == *-* ]]; then
	version=$tag.0.$suffix
else
	version=${tag%.*}.$((${tag##*.} + 1))-0.$suffix
fi

for dir in $pinned_modules; do go -C "$dir" mod edit -require="$module@$version"; done
each_module go mod tidy
echo "$pinned_modules: $version"
