#!/usr/bin/env bash
# chaos.sh GAVEL [WHO:FAULT…]: three coordinators and four workers build all the time, while one machine
# after the other has a fault. Every result is checked, and for each cell it prints how long builds stood.
# Exit status 0 says that no build was lost or wrong, and that the farm was whole again after each fault.
#   ROUNDS=3    goes through the cells so often
#   HOLD=12     a fault lasts so many seconds, and until each job has made a build under it
#   LIMIT=10    fails if builds stand for longer; 0 does not look at the time
. "$(dirname "$0")/lib.sh"
command -v nft >/dev/null || fail "$0 needs nft"
shift
cells=("$@") hold=${HOLD:-12} limit=${LIMIT:-10} jobs=3
((${#cells[@]})) || cells=({leader,follower,worker}:{killed,stopped,cut-one-way,cut-both-ways,port-closed,disk-full,disk-hung,bit-flipped})
for cell in "${cells[@]}"; do
	[[ $cell =~ ^(leader|follower|worker):(killed|stopped|cut-one-way|cut-both-ways|port-closed|disk-full|disk-hung|bit-flipped)$ ]] || fail "there is no cell $cell"
done

frozen=
thaw() { [[ -z $frozen ]] || on "$frozen" fsfreeze -u disk; }
trap 'status=$?; touch "$WORK/enough"; thaw || true; kill -CONT "${node[@]}" || true; logs || true; (exit $status) && end || end' EXIT
logs() { for m in "${!node[@]}"; do on "$m" sh -c 'cat disk/node/*.log disk/node/*/*.log 2>/dev/null; true' >>"$WORK/logs/$m"; done; }

# host NAME: a machine with a disk of its own in /srv/disk. Only a real file system can be frozen.
host() {
	machine "$1"
	on "$1" mkdir disk
	if [[ ${cells[*]} == *hung* ]]; then
		on "$1" sh -ec 'truncate -s 256M /tmp/disk; mkfs.ext4 -q /tmp/disk; mount -o loop /tmp/disk disk'
	else
		on "$1" mount -t tmpfs -o size=256m none disk
	fi
}

farm=10.77.0.2:7300,10.77.0.3:7300,10.77.0.4:7300
admin() { on ci "GAVEL_FARM=$farm" "GAVEL_KEY=$admin_key" gavel "$@"; }
job() { on ci "GAVEL_FARM=$farm" "GAVEL_KEY=$job_key" "$@"; }
present() { admin worker list --json | jq -e '[.. | .state? | select(. == "idle" or . == "busy")] | length == 4'; }
run() {
	case $1 in
	c*) start "$1" gavel coordinator --config disk/node/coordinator.json ;;
	w*) start "$1" gavel worker --config disk/node/worker.json ;;
	esac
}

found() {
	local m
	machine ci
	for m in c1 c2 c3 w1 w2 w3 w4; do host $m; done
	on c1 gavel cluster init --dir disk/node --name c1 --listen "${address[c1]}:7300" --private &>"$WORK/logs/init"
	run c1
	await "the first coordinator serves" on c1 gavel cluster status --farm disk/node --wait
	admin_key=$(on c1 gavel keys export disk/node/keys/admin --farm disk/node 2>/dev/null)
	job_key=$(on c1 gavel keys export disk/node/keys/requester --farm disk/node 2>/dev/null)
	for m in c2 c3; do
		on $m $(admin cluster invite 2>/dev/null) --dir disk/node --name $m --listen "${address[$m]}:7300" &>"$WORK/logs/join"
		run $m
		admin cluster status --wait &>"$WORK/logs/status"
	done
	for m in w1 w2 w3 w4; do
		on $m $(admin cluster invite --worker --operator acme 2>/dev/null) --dir disk/node --name $m &>"$WORK/logs/join"
		run $m
	done
	await "the workers are there" present
	project
}

now() { echo $((${EPOCHREALTIME/[.,]/} / 1000)); }

# keep_building JOB: builds and checks until there is enough. $WORK/times gets job, start and end of each build.
keep_building() {
	local i began
	for ((i = 1; ; i++)); do
		[[ ! -e $WORK/enough ]] || return 0
		began=$(now)
		job gavel submit --json --output out src -- sh -c "sleep 0.3; cat in >out; echo $1-$i >>out" >"$WORK/$1.json" 2>"$WORK/logs/$1" ||
			fail "build $1-$i is lost: $(tail -n 5 "$WORK/logs/$1") $(jq -c '{verdict, reason}' "$WORK/$1.json")"
		job gavel download "$(jq -r .build "$WORK/$1.json")" -o "out-$1" &>"$WORK/logs/$1" || fail "the output of build $1-$i is lost: $(tail -n 5 "$WORK/logs/$1")"
		[[ $(<"$WORK/ci/srv/out-$1/out") == $'kept-in-a-file\n'$1-$i ]] || fail "the output of build $1-$i is wrong"
		rm -r "$WORK/ci/srv/out-$1"
		echo "$1 $began $(now)" >>"$WORK/times"
	done
}

# progress SINCE: waits until each job has made a build that began after that time.
progress() {
	local deadline=$((SECONDS + 180)) loader
	until (($(awk -v since="$1" '$2 > since && !seen[$1]++' "$WORK/times" | wc -l) == jobs)); do
		for loader in "${loaders[@]}"; do kill -0 "$loader" 2>/dev/null || fail "$cell: a job has failed"; done
		((SECONDS < deadline)) || fail "$cell: builds do not go on"
		sleep 0.2
	done
}

rule() { on "$1" nft "add table inet t; add chain inet t c { type filter hook $2 priority 0; }; add rule inet t c $3"; }

# flip MACHINE TEXT PATH: flips a bit of the text wherever it stands in the files below the path.
flip() {
	on "$1" bash -ec 'hit=
		for f in $(grep -rlaF "$1" "$2"); do for at in $(grep -obaF "$1" "$f" | cut -d: -f1); do
			printf j | dd of="$f" bs=1 seek=$at conv=notrunc status=none && hit=1 # j and k differ in one bit
		done; done; [[ $hit ]]' bash "${@:2}"
}

crash() {
	kill -KILL "${node[$1]}"
	wait "${node[$1]}" 2>/dev/null || true
}

# begin MACHINE FAULT
begin() {
	case $2:$1 in
	killed:*) crash "$1" ;;
	stopped:*) kill -STOP "${node[$1]}" ;;
	cut-one-way:w*) rule "$1" input 'iifname eth0 drop' ;;
	cut-one-way:c*) # nobody reaches it, or in every second round it reaches nobody
		if ((round % 2)); then rule "$1" input 'tcp dport { 7300, 7401 } drop'; else rule "$1" output 'tcp dport { 7300, 7401 } drop'; fi ;;
	cut-both-ways:*) ip link set "to-$1" down ;;
	port-closed:w*) rule "$1" output 'tcp dport 7300 reject with tcp reset' ;;
	port-closed:c*) rule "$1" input 'tcp dport 7300 reject with tcp reset' ;;
	disk-full:*) on "$1" sh -c 'cat /dev/zero >disk/ballast; sync -f disk; cat /dev/zero >>disk/ballast; true' 2>/dev/null ;;
	disk-hung:*) frozen=$1 && on "$1" fsfreeze -f disk ;;
	bit-flipped:w*) flip "$1" kept-in-a-file disk/node ;;
	bit-flipped:c*) # in a blob and in an entry of Raft's log, which is read at the next start
		local mark=krot$RANDOM
		admin keys new "$mark" &>/dev/null
		admin account admit "$mark" "$mark.pub" &>/dev/null
		await "$1 has the entry" on "$1" grep -rqaF "$mark" disk/node --include=raft.db
		crash "$1"
		flip "$1" "$mark" "$(on "$1" find disk/node -name raft.db -not -path '*/damaged/*')"
		flip "$1" kept-in-a-file disk/node || true # an earlier round may have left no copy here
		run "$1"
		;;
	esac
}

# mend MACHINE FAULT
mend() {
	case $2 in
	killed) run "$1" ;;
	stopped) kill -CONT "${node[$1]}" ;;
	cut-one-way | port-closed) on "$1" nft delete table inet t ;;
	cut-both-ways) ip link set "to-$1" up ;;
	bit-flipped) # several builds may have run on the damaged input at once
		if [[ $1 == w* ]] && admin worker list | grep "^$1 .*suspended" >/dev/null; then
			say "$1 was suspended, and is reinstated"
			admin worker reinstate "$1" &>"$WORK/logs/reinstate"
		fi
		;;
	disk-full) on "$1" rm disk/ballast ;;
	disk-hung) thaw && frozen= ;;
	esac
}

# stood FROM TO: prints the longest time in which no build ended, and the longest build, in milliseconds.
stood() {
	sort -nk3 "$WORK/times" | awk -v from="$1" -v to="$2" '$3 >= from && $3 <= to {
		gap = $3 - (last ? last : from); last = $3; n++
		if (gap > stood) stood = gap
		if ($3 - $2 > slowest) slowest = $3 - $2
	} END { if (to - last > stood) stood = to - last; print stood, slowest, n }'
}

found
: >"$WORK/times"
loaders=() late=() cell=start
for j in $(seq $jobs); do
	keep_building "job$j" &
	loaders+=($!)
done
progress 0
for round in $(seq "${ROUNDS:-1}"); do
	for cell in "${cells[@]}"; do
		case $cell in
		worker:*) victim=w$((round % 4 + 1)) ;;
		*) victim=$(admin cluster status --json | jq -er --arg state "${cell%:*}" --argjson n "$round" '[.nodes[] | select(.state == $state).name] | .[$n % length]') ;;
		esac
		from=$(now)
		begin "$victim" "${cell#*:}"
		began=$(now)
		sleep "$hold"
		progress "$began"
		read -r gap slowest builds < <(stood "$from" "$(now)")
		say "$(printf '%-24s %s  builds stood for %2d.%d s; the slowest of %3d took %2d.%d s' "$cell" "$victim" $((gap / 1000)) $((gap % 1000 / 100)) "$builds" $((slowest / 1000)) $((slowest % 1000 / 100)))"
		((limit == 0 || gap <= 1000 * limit)) || late+=("$cell")
		mend "$victim" "${cell#*:}"
		await "the farm has no fault after $cell" admin cluster status --check
		await "all workers are back after $cell" present
		progress "$(now)"
	done
done
touch "$WORK/enough"
drain
audit "$(($(wc -l <"$WORK/times") / 2))" # the log is a little behind
((${#late[@]} == 0)) || fail "builds stood for more than $limit s at ${late[*]}"
