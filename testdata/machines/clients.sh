#!/usr/bin/env bash
# clients.sh GAVEL OLD: GAVEL founds a private farm, which speaks only TLS. A CI job and one of four workers
# have the release OLD, each on a machine of its own. OLD must know TLS, as releases since c4bcb39 do.
# It needs bazel. Exit status 0 says that all went right.
. "$(dirname "$0")/lib.sh"
cp "${2:?usage: $0 GAVEL OLD}" "$WORK/bin/old"
mv "$WORK/bin/gavel" "$WORK/bin/new"
for name in c1 w1 w2 w3 w4 ci; do
	machine $name
	case $name in
	w4 | ci) on $name ln bin/old bin/gavel ;;
	*) on $name ln bin/new bin/gavel ;;
	esac
done
farm=${address[c1]}:7300
admin() { on c1 GAVEL_FARM=farm gavel "$@"; }
job() { on ci "GAVEL_FARM=$farm" "GAVEL_KEY=$key" "$@"; }
present() { admin worker list --json | jq -e 'map(select(.state == "idle")) | length == 4'; }

on c1 gavel cluster init --dir farm --private --listen "$farm" &>"$WORK/logs/init"
start c1 gavel coordinator --config farm/coordinator.json
admin cluster status --wait &>"$WORK/logs/status"
admin cluster rules --json | jq -e '.rules == .newest' >/dev/null
key=$(admin keys export farm/keys/requester 2>/dev/null)
for name in w1 w2 w3 w4; do
	on $name $(admin cluster invite --worker --operator team 2>/dev/null) --dir worker --name $name &>"$WORK/logs/join"
	start $name gavel worker --config worker/worker.json
done
await "four workers are there" present
say "a new farm has four workers, one of them of the old release"

project
readable=$(capture build first)
[[ $readable == nothing ]] || fail "this can be read between the machines: $readable"
id=$(jq -r .build "$WORK/first.json")
[[ $(job gavel logs "$id") == *told-on-the-way* ]] || fail "the old release does not show the log"
job gavel download "$id" -o out &>"$WORK/logs/download"
[[ $(job cat out/out) == $'kept-in-a-file\nfirst' ]] || fail "the old release downloads a wrong output"
job gavel status --json "$id" | jq -e '.verdict == "agreed"' >/dev/null
say "the old release submits, and shows status, log and output"

job gavel submit --json --validators 3 --output out src -- cp in out >"$WORK/logs/all" 2>"$WORK/logs/submit"
jq -e '.verdict == "agreed" and ([.winner, (.validators[] | select(.agreed) | .worker)] | sort == ["w1", "w2", "w3", "w4"])' "$WORK/logs/all" >/dev/null
say "the old worker agrees with the others"

start ci.proxy "GAVEL_FARM=$farm" "GAVEL_KEY=$key" gavel proxy
cp -r "$(dirname "$0")/../bazel" "$WORK/ci/srv/ws"
on ci sh -c 'echo "RULES = 2" >ws/size.bzl'
await "the proxy listens" on ci bash -c ': </dev/tcp/127.0.0.1/8980'
on ci env -C ws bazel --batch build --remote_executor=grpc://127.0.0.1:8980 //:d1/out.txt &>"$WORK/logs/bazel"
grep -q '1 remote' "$WORK/logs/bazel" && [[ $(on ci cat ws/bazel-bin/d1/out.txt) == $'input\n1' ]] || fail "Bazel did not build on the farm"
stop ci.proxy
say "Bazel builds through the old gavel proxy"

if (($(job gavel cluster rules --json | jq .newest) == $(admin cluster rules --json | jq .rules))); then
	check first
	audit 2
	say "the old release knows the farm's rules, and verifies and audits"
else
	! job gavel audit --fresh &>"$WORK/logs/old-audit" || fail "the old release audits rules that it does not know"
	grep -Eq 'needs a newer gavel|need a newer release' "$WORK/logs/old-audit" || fail "the old release does not say why it cannot audit the farm"
fi
on ci ln -f bin/new bin/gavel
check first
audit 2 # the log that is read may lack the newest
