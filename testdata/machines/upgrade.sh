#!/usr/bin/env bash
# upgrade.sh GAVEL OLD: a farm of the release OLD is upgraded one node after the other, while a CI job
# on another machine has builds made. Then it switches to the newest rules. If OLD is from before TLS,
# the capture that finds nothing in life.sh must find everything here. Exit status 0 says that all went right.
. "$(dirname "$0")/lib.sh"
mv "$WORK/bin/gavel" "$WORK/bin/new"
cp "${2:?usage: $0 GAVEL OLD}" "$WORK/bin/gavel"
machine host
machine ci
job() { on ci GAVEL_FARM=/srv/farm "$@"; }
alike() { job gavel cluster status --json | jq -e '.leader != "" and ([.nodes[] | [.index, .state_hash]] | unique | length == 1)'; }
answer() { job gavel cluster status --json | jq -e 'all(.nodes[]; .state == "leader" or .state == "follower")'; }

# run PROGRAM NODE
run() { start "host.$2" "$1" "${2%-*}" --config "/srv/farm/$2/$2.json"; }
nodes=(worker-{1..8} coordinator-{1..3})

start host gavel up --dir /srv/farm --listen "${address[host]}:7300"
await "the old farm is ready" grep -q '^ready' "$WORK/logs/host"
mkdir "$WORK/ci/srv/farm"
cp -a "$WORK"/host/srv/farm/{farm.json,genesis.bin,keys} "$WORK/ci/srv/farm/"
project
readable=$(capture build first)
want=$(jq -r 'if .secure then "nothing" else "command blob token" end' "$WORK/host/srv/farm/farm.json")
[[ $readable == "$want" ]] || fail "this can be read between the machines: $readable; want: $want"
say "this can be read between the machines: $readable"
stop host
for n in "${nodes[@]}"; do run gavel "$n"; done
await "the coordinators answer" answer

load meanwhile 2 1000
for n in "${nodes[@]}"; do
	await "a build has ended" built $(($(wc -l <"$WORK/built") + 1))
	stop "host.$n"
	run new "$n"
	await "the coordinators answer" answer
done
touch "$WORK/enough"
drain
await "the coordinators have the same state" alike
say "eleven nodes were upgraded during $(wc -l <"$WORK/built") builds, and no client noticed"

on host new cluster rules newest --farm farm --json >"$WORK/logs/rules"
rules=$(jq -e 'select(.rules == .newest) | .rules' "$WORK/logs/rules")
build by-the-old-client
say "the farm has rules $rules, and the old client still builds"

on ci mv bin/new bin/gavel
build switched
check first
check by-the-old-client
check switched
audit "$(wc -l <"$WORK/built")" # all but one: the log that is read may lack the newest
