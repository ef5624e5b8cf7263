#!/bin/sh
# compose.sh IMAGE.tar: founds the farm of docs/examples/compose from the image of make dist, and has it
# build. Exit status 0 says that all went right.
set -eu
GAVEL_IMAGE=$(docker load -q -i "$1" | sed -n 's/^Loaded image: //p')
export GAVEL_IMAGE COMPOSE_PROJECT_NAME=gavel-test-$$
cd "$(dirname "$0")/../../docs/examples/compose"
compose="docker compose"
$compose version >/dev/null 2>&1 || compose=docker-compose
work=$(mktemp -d)
end() {
	[ $? = 0 ] || { tail -n 20 "$work/said"; $compose logs --tail 10; }
	$compose down --volumes >/dev/null 2>&1
	docker rmi "$GAVEL_IMAGE" >/dev/null
	rm -rf "$work"
}
trap end EXIT
GAVEL_KEY=$(sh found.sh 2>"$work/said")
export GAVEL_KEY
gavel() { $compose run --rm -T -v "$work:/work" gavel "$@" 2>>"$work/said"; }
mkdir -p "$work/root/bin" "$work/src"
cp "$(command -v busybox)" "$work/root/bin/"
echo text >"$work/src/in"
gavel image add small root
gavel submit --image small --output out src -- /bin/busybox cp in out
gavel audit
