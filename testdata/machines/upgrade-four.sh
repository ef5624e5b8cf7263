#!/usr/bin/env bash
# upgrade-four.sh GAVEL OLD: the release OLD founds a private farm of four machines, three of them with a coordinator.
# One machine after the other is upgraded as UPGRADING.md says, while a CI job has builds made. No build may be lost.
# Exit status 0 says that all went right.
. "$(dirname "$0")/lib.sh"
mv "$WORK/bin/gavel" "$WORK/bin/new"
cp "${2:?usage: $0 GAVEL OLD}" "$WORK/bin/gavel"
joiners=(two three four)
for name in one "${joiners[@]}" ci; do machine "$name"; done
job() { on ci GAVEL_FARM=/srv/farm "$@"; }
more_builds() { await "$1 more builds have ended" built $(($(wc -l <"$WORK/built") + $1)); }
invited() { (($(grep -c '^gavel up --join' "$WORK/logs/one") == ${#joiners[@]})); }
whole() {
	job gavel cluster status --json | jq -e '.leader != "" and ([.nodes[] | select(.state == "leader" or .state == "follower")] | length == 3)' &&
		job gavel worker list --json | jq -e 'map(select(.state == "idle" or .state == "busy")) | length == 4'
}

start one gavel up --private --machines 4 --coordinators 3 --listen "${address[one]}:7300"
await "the first machine has printed its invitations" invited
mapfile -t lines < <(sed -n 's/^gavel up --join //p' "$WORK/logs/one")
for i in "${!joiners[@]}"; do
	name=${joiners[i]}
	on "$name" ip route add default via "${address[one]}"
	start "$name" gavel up --join "${lines[i]}"
	await "$name is ready" grep -q '^ready' "$WORK/logs/$name"
done
await "all machines have joined" grep -q 'all 4 machines have joined' "$WORK/logs/one"
mkdir "$WORK/ci/srv/farm"
cp -a "$WORK"/one/srv/farm/{farm.json,genesis.bin,keys} "$WORK/ci/srv/farm/"
project

load meanwhile 2 1000
for name in four three one two; do
	more_builds 3
	worker=$(jq -r .name "$WORK/$name/srv/farm/worker/worker.json")
	job gavel worker drain "$worker" &>"$WORK/logs/drain"
	stop "$name"
	on "$name" mv bin/new bin/gavel
	start "$name" gavel up
	job gavel worker drain "$worker" --undo &>"$WORK/logs/drain"
	await "$name is back" whole
	say "$name is upgraded, after $(wc -l <"$WORK/built") builds"
done
more_builds 3
touch "$WORK/enough"
drain

on ci mv bin/new bin/gavel
for name in $(<"$WORK/built"); do check "$name"; done
say "each of $(wc -l <"$WORK/built") builds has its log, its output and a valid attestation"
readable=$(capture build last)
[[ $readable == nothing ]] || fail "this can be read between the machines: $readable"
audit $(($(wc -l <"$WORK/built") - 1)) # the log that is read may lack the newest
