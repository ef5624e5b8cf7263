#!/usr/bin/env bash
# upgrade.sh GAVEL OLD: a farm of the release OLD is upgraded one node after the other, while a CI job
# on another machine has builds made. Then it switches to the newest rules during builds, and must lose none.
# Builds that run during the switch pay the fees of the old rules.
# If the rules of OLD take no new builds, the job pauses from the first new coordinator until the switch.
# If OLD is from before TLS, the capture that finds nothing in life.sh must find everything here, and all programs are replaced at once.
# Exit status 0 says that all went right.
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

upgrade() {
	stop "host.$1"
	run new "$1"
	await "the coordinators answer" answer
}

# A build sees the workers' /usr. There this file stands in for tsort, and a build can wait for the script's lock on it.
: >"$WORK/host/srv/gate"
chmod 644 "$WORK/host/srv/gate"
on host mount --bind gate /usr/bin/tsort
wait_at_gate='flock -s /usr/bin/tsort true'
held=(held-{1..3})
all_wait() { (($(pgrep -cfx "$wait_at_gate") >= ${#held[@]})); }
more_builds() { await "$1 more builds have ended" built $(($(wc -l <"$WORK/built") + $1)); }

# beside_price NAME: the micro-credits that a build has cost beside its builder's pay.
beside_price() { job gavel status --json "$(jq -r .build "$WORK/$1.json")" | jq -e '.overview.cost - .payment'; }
stated() { job sh -c "rm -f invoice-* statement-* && gavel statement && grep -q $(jq -r .build "$WORK/$1.json") statement-*.csv"; }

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
if [[ $readable != nothing ]]; then
	on ci mv bin/new bin/gavel
	start host.new new up --dir /srv/farm
	await "the upgraded farm is ready" grep -q '^ready' "$WORK/logs/host.new"
	on host new cluster rules newest --farm farm &>"$WORK/logs/rules"
	readable=$(capture build switched)
	[[ $readable == nothing ]] || fail "this can be read between the machines after the upgrade: $readable"
	for name in first switched; do check "$name"; done
	say "the farm without TLS has opened, has its old build, and nothing can be read between the machines"
	audit 1
	exit
fi
for n in "${nodes[@]}"; do run gavel "$n"; done
await "the coordinators answer" answer

old_rules=$(on host new cluster status --farm farm --json | jq -e .rules)
during_builds=("${nodes[@]}") during_pause=()
((old_rules >= 13)) || during_builds=(worker-{1..8}) during_pause=(coordinator-{1..3})

load meanwhile 2 1000
for n in "${during_builds[@]}"; do
	more_builds 1
	upgrade "$n"
done
touch "$WORK/enough"
drain
await "the coordinators have the same state" alike
upgraded_during=$(wc -l <"$WORK/built")
say "${#during_builds[@]} nodes were upgraded during $upgraded_during builds, and no client noticed"

# Three builds run from before the switch until after it. The switch meets the builds of the load at any stage.
exec 9<"$WORK/host/srv/gate"
flock 9
if [[ ${during_pause[*]} ]]; then
	load switching 0 0
else
	load switching 2 1000
	more_builds 2
fi
for name in "${held[@]}"; do
	build "$name" "$wait_at_gate" &
	loaders+=($!)
done
await "three builds are running" all_wait
if [[ ${during_pause[*]} ]]; then
	for n in "${during_pause[@]}"; do upgrade "$n" 9<&-; done
	! job gavel submit --output out src -- cp in out &>"$WORK/logs/refused" || fail "the farm builds under rules $old_rules"
	grep -qF "gavel cluster rules newest" "$WORK/logs/refused" || fail "the refusal names no cure: $(<"$WORK/logs/refused")"
fi
on host new cluster rules newest --farm farm --json >"$WORK/logs/rules"
rules=$(jq -e 'select(.rules == .newest) | .rules' "$WORK/logs/rules")
on host new pool set default --validator-rate 0.5 --farm farm &>"$WORK/logs/rate"
sleep 4 # at the new rate the running builds would now pay more than the fee
all_wait || fail "a running build has not outlasted the switch"
flock -u 9
if [[ ${during_pause[*]} ]]; then
	for n in {1..6}; do build "switched-$n"; done
else
	more_builds $((${#held[@]} + 6)) # so some begin under the new rules
fi
touch "$WORK/enough"
drain
for name in $(<"$WORK/built"); do
	jq -e '.verdict == "agreed" and .replaces == null and .fined == null' "$WORK/$name.json" >/dev/null ||
		fail "build $name was not confirmed at its first try, or has cost a fine: $(jq -c '{verdict, reason, replaces, fined}' "$WORK/$name.json")"
done
switched_during=$(<"$WORK/built")
await "the coordinators have the same state" alike
say "the farm has switched from rules $old_rules to $rules during $(wc -l <"$WORK/built") builds"

build by-the-old-client
say "the farm has rules $rules, and the old client still builds"

on ci mv bin/new bin/gavel
build switched 'sleep 4'
for name in first $switched_during by-the-old-client switched; do check "$name"; done
for name in "${held[@]}"; do
	[[ $(beside_price "$name") == 2100000 ]] || fail "$name was quoted 2.1 credits of fees, and has paid $(beside_price "$name") micro-credits"
done
(($(beside_price switched) > 3100000)) || fail "two validators of 4 s at 0.5 credits a second have cost $(beside_price switched) micro-credits with the auctioneer"
await "the statement has the last build" stated switched
job sh -c 'gavel verify invoice-*.json statement-*.csv' &>"$WORK/logs/statement" || fail "the statement: $(<"$WORK/logs/statement")"
say "the running builds have paid their flat fees, a later one has paid for time, and the statement agrees"
say "each build of the switch has its log, its output and a valid attestation"
audit $((upgraded_during + $(wc -l <"$WORK/built"))) # all but one: the log that is read may lack the newest
