#!/usr/bin/env bash
# life.sh GAVEL [mirror|s3]: the life of a farm of three coordinators and eight workers on eleven
# machines, which a CI job uses from a twelfth. Exit status 0 says that all went right.
# KEEP=DIR keeps the machines' files.
. "$(dirname "$0")/lib.sh"
kind=${2:-mirror} store=() secrets=()

if [[ $kind == s3 ]]; then
	cp "${GAVEL_TOOLS:-$HOME/.cache/gavel-tools}/versitygw" "$WORK/bin/"
	machine s3
	secret=$(od -An -N16 -tx1 /dev/urandom | tr -d ' ')
	secrets=(AWS_ACCESS_KEY_ID=farm "AWS_SECRET_ACCESS_KEY=$secret")
	store=(--store "s3://blobs?endpoint=http://${address[s3]}:7070")
	on s3 mkdir -p buckets/blobs
	bucket() {
		start s3 ROOT_ACCESS_KEY=farm "ROOT_SECRET_KEY=$secret" versitygw --quiet --port :7070 posix /srv/buckets
		await "versitygw listens" on s3 bash -c ': </dev/tcp/127.0.0.1/7070'
	}
	bucket
fi

coordinators=(c1)
farm() { for c in "${coordinators[@]}"; do echo "${address[$c]}:7300"; done | paste -sd,; }
admin() { on ci "GAVEL_FARM=$(farm)" "GAVEL_KEY=$admin_key" gavel "$@"; }
job() { on ci "GAVEL_FARM=$(farm)" "GAVEL_KEY=$job_key" "$@"; }
serve() { start "$1" "${secrets[@]}" gavel coordinator --config farm/coordinator.json; }
settled() { admin cluster status --wait &>"$WORK/logs/status"; }
whole() { admin cluster status --wait --json | jq -e 'all(.nodes[]; .state != "unreachable")'; }
leader() { admin cluster status --json | jq -er '.leader | select(. != "")'; }
runs() { { job gavel status --json "$1" || true; } | jq -e --arg not "${2:-}" '.state == "running" and .winner != $not'; }

add_coordinator() {
	machine "$1"
	on "$1" "${secrets[@]}" $(admin cluster invite 2>/dev/null) --dir farm --name "$1" --listen "${address[$1]}:7300" "${store[@]}" &>"$WORK/logs/join"
	serve "$1"
	coordinators+=("$1")
	settled
}

add_worker() {
	machine "w$1"
	on "w$1" $(admin cluster invite --worker --operator "operator-$1" --stake 500 2>/dev/null) --dir worker --name "w$1" &>"$WORK/logs/join"
	start "w$1" gavel worker --config worker/worker.json --rate "0.01$1"
}

present() { admin worker list --json | jq -e "[.. | .state? | select(. == \"idle\")] | length >= $1"; }

found() {
	machine ci
	machine c1
	on c1 "${secrets[@]}" gavel cluster init --dir farm --name c1 --listen "${address[c1]}:7300" "${store[@]}" &>"$WORK/logs/init"
	serve c1
	await "the first coordinator serves" on c1 gavel cluster status --farm farm --wait
	admin_key=$(on c1 gavel keys export farm/keys/admin --farm farm 2>/dev/null)
	job_key=$(on c1 gavel keys export farm/keys/requester --farm farm 2>/dev/null)
	add_coordinator c2
	add_coordinator c3
	for n in 1 2 3 4 5 6 7 8; do add_worker $n; done
	await "eight workers are there" present 8
	say "three coordinators and eight workers, with the store $kind"
}

# unharmed NAME…: no worker was called silent or fined in these builds.
unharmed() {
	local name
	for name; do
		jq -e '.verdict == "agreed" and .fined == null and all(.bids[]; .defaulted | not) and all(.validators[]; .agreed)' "$WORK/$name.json" >/dev/null &&
			! grep -q '^w[0-9]* \(does not answer\|did not deliver\)' "$WORK/$name.err" || fail "a worker was harmed in build $name: $(cat "$WORK/$name.err")"
	done
}

first() {
	build first
	check first
}

use() {
	project
	if [[ $kind == mirror ]]; then # the S3 server of this script speaks plain HTTP
		readable=$(capture first)
		[[ $readable == nothing ]] || fail "readable between the machines: $readable"
		say "no command, blob or token can be read between the machines"
	else
		first
		grep -rqx kept-in-a-file "$WORK/s3/srv/buckets/blobs" || fail "the input is not in the bucket"
	fi
	for who in "job gavel" admin; do
		id=$(job gavel submit --detach --output out src -- sleep 543 2>/dev/null)
		await "the build runs" pgrep -fx 'sleep 543'
		[[ $($who cancel --json "$id" 2>/dev/null | jq -r .verdict) == cancelled ]] || fail "$who did not cancel the build"
		await "the command has ended" bash -c "! pgrep -fx 'sleep 543'"
	done
	say "submit, logs, download, verify and cancel work with two variables"
}

use_bazel() {
	start ci.proxy "GAVEL_FARM=$(farm)" "GAVEL_KEY=$job_key" gavel proxy --max-price 5 --total 200
	on ci mkdir ws
	cp -r "$(dirname "$0")/../bazel/." "$WORK/ci/srv/ws"
	on ci sh -c 'echo "RULES = 2" >ws/size.bzl'
	await "the proxy listens" on ci bash -c ': </dev/tcp/127.0.0.1/8980'
	on ci env -C ws bazel --batch build --remote_executor=grpc://127.0.0.1:8980 //:d1/out.txt &>"$WORK/logs/bazel"
	grep -q '1 remote' "$WORK/logs/bazel" && [[ $(on ci cat ws/bazel-bin/d1/out.txt) == $'input\n1' ]] || fail "Bazel did not build on the farm"
	stop ci.proxy
	say "Bazel builds through gavel proxy"
}

lose_bucket() {
	local ids=() n minute
	for n in 0 1 2; do ids+=("$(job gavel submit --detach --output out src -- sh -c "sleep 15; echo told-on-the-way; cat in >out; echo outage-$n >>out" 2>/dev/null)"); done
	for n in 0 1 2; do await "the builds run" runs "${ids[n]}"; done
	stop s3
	sleep 60 &
	minute=$!
	on ci sh -c 'mkdir other && echo new >other/in'
	! job timeout 170 gavel submit --output out other -- cp in out &>"$WORK/logs/gone" || fail "a build was taken without a store"
	grep -q 's3://blobs' "$WORK/logs/gone" || fail "the refusal does not name the store"
	wait $minute
	bucket
	for n in 0 1 2; do
		job gavel wait --json "${ids[n]}" >"$WORK/outage-$n.json" 2>"$WORK/outage-$n.err"
		unharmed outage-$n
		check outage-$n
	done
	say "the store was gone for a minute: a client was told its name, and three builds went on"
}

lose_leader() {
	local leader before
	load many 4 25
	await "a quarter of the builds have ended" built 25
	await "a coordinator leads" leader
	leader=$(<"$WORK/logs/await")
	lose "$leader"
	before=$(wc -l <"$WORK/built")
	((before < 90)) || fail "the leader was lost after $before of 100 builds"
	drain
	unharmed many-{1..4}-{1..25}
	say "the leader's machine $leader was lost after $before of 100 builds: no client noticed, and no worker was called silent"
	load during 1 1000
	admin cluster remove "$leader" &>"$WORK/logs/remove"
	mapfile -t coordinators < <(printf '%s\n' "${coordinators[@]}" | grep -vx "$leader")
	add_coordinator c4
	touch "$WORK/enough"
	drain
	say "c4 has replaced it, during $(wc -l <"$WORK/built") builds"
	stop "${coordinators[0]}" # so that nothing works without the new one
	build replaced
	check first
	check replaced
	serve "${coordinators[0]}"
	await "all coordinators answer" whole
	say "c4 and one other coordinator carry the farm, with all that it had"
}

# The times are the kernel's, in hundredths of a second since the boot. So they do not depend on how
# fast this script looks. The time is left in millis, and the worker with number $1 takes the place.
lose_worker() {
	local id winner old lost stat
	id=$(job gavel submit --detach --output out src -- sleep 432 2>/dev/null)
	await "the build runs" pgrep -fx 'sleep 432'
	old=$(<"$WORK/logs/await")
	await "the farm knows that" runs "$id"
	winner=$(job gavel status --json "$id" | jq -r .winner || true)
	read -r lost _ </proc/uptime
	lose "$winner"
	await "the command runs again" bash -c "pgrep -fx 'sleep 432' | grep -vx $old"
	read -ra stat <"/proc/$(<"$WORK/logs/await")/stat"
	millis=$(((stat[21] - 10#${lost/./}) * 10))
	await "another worker has the build" runs "$id" "$winner"
	say "the machine $winner was lost, and its build ran elsewhere after $millis ms"
	job gavel cancel "$id" &>"$WORK/logs/cancel"
	add_worker "$1"
	await "eight workers are there again" present 8
}

# everywhere COMMAND: runs it on the coordinators' machines while all of them are stopped.
everywhere() {
	stop "${coordinators[@]}"
	for c in "${coordinators[@]}"; do on "$c" sh -ec "$1"; done
	for c in "${coordinators[@]}"; do serve "$c"; done
	settled
}

restore() {
	everywhere 'tar -cpf backup.tar farm'
	build forgotten
	everywhere 'rm -r farm; tar -xpf backup.tar'
	for w in "${!node[@]}"; do [[ $w != w* ]] || workers+=("$w"); done
	stop "${workers[@]}"
	for w in "${workers[@]}"; do start "$w" gavel worker --config worker/worker.json --rate "0.01${w#w}"; done
	await "the workers are back" present 8
	build restored
	check restored
	say "the cluster was restored from a backup"
}

found
use
use_bazel
[[ $kind == mirror ]] || lose_bucket
lose_leader
for spare in 9 10 11; do # the lease leaves half a second, which a busy machine may miss
	lose_worker "$spare"
	((millis > 5000)) || break
done
((millis <= 5000)) || fail "three times, the build of a lost machine ran elsewhere only after more than 5000 ms"
restore
audit 103
