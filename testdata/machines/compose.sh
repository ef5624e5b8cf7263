#!/bin/sh
# compose.sh GAVEL IMAGE.tar: founds the farm of docs/examples/compose from the image of make dist, and has it
# build. Exit status 0 says that all went right.
set -eu
program=$(readlink -f "$1") workers=
GAVEL_IMAGE=$(docker load -q -i "$2" | sed -n 's/^Loaded image: //p')
export GAVEL_IMAGE COMPOSE_PROJECT_NAME=gavel-test-$$
cd "$(dirname "$0")/../../docs/examples/compose"
compose="docker compose"
$compose version >/dev/null 2>&1 || compose=docker-compose
work=$(mktemp -d)
end() {
	[ $? = 0 ] || { tail -n 20 "$work/said"; $compose logs --tail 10; }
	[ -z "$workers" ] || { kill $workers && wait; } || true
	$compose down --volumes >/dev/null 2>&1
	docker rmi "$GAVEL_IMAGE" >/dev/null
	rm -rf "$work"
}
trap end EXIT
key=$(sh found.sh 127.77.0.1 2>"$work/said")
gavel() { GAVEL_FARM=127.77.0.1:7300 GAVEL_KEY=$key HOME=$work "$program" "$@" 2>>"$work/said"; }
for n in 1 2 3; do
	$($compose exec -T coordinator-1 gavel cluster invite --worker --operator "operator-$n") --dir "$work/$n" --name "worker-$n"
	"$program" worker --config "$work/$n/worker.json" &
	workers="$workers $!"
done
$compose restart 2>>"$work/said"
gavel cluster status --wait
mkdir "$work/src"
echo text >"$work/src/in"
gavel submit --output out "$work/src" -- cp in out
gavel audit
