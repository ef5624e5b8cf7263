# Machines for the scripts beside this file. Each has a network namespace on a common bridge, and its
# own boot id, /srv, /tmp and home; everything else is read-only. The script runs in namespaces of its own,
# so nothing reaches another network, and no process outlives it. It needs root.
set -Eeuo pipefail
shopt -s inherit_errexit

# memory_group: prints the directory of the script's own memory cgroup, which need not exist. Under version 1 it lies in
# the script's cgroup. Under version 2 a cgroup with processes cannot limit its children, so it lies in the nearest one that can.
memory_group() {
	local top=/sys/fs/cgroup/memory mark=memory.limit_in_bytes own
	own=$(sed -En 's/^[0-9]+:([^:]*,)?memory(,[^:]*)?://p' /proc/self/cgroup)
	if [[ -z $own ]]; then
		top=/sys/fs/cgroup mark=
		own=$(sed -n 's/^0:://p' /proc/self/cgroup)
	fi
	until [[ ${own%/} == "" || $mark && -e $top$own/$mark ]] || grep -qsw memory "$top$own/cgroup.subtree_control"; do own=${own%/*}; done
	echo "$top${own%/}/gavel-machines-${WORK##*.}"
}

# clean_up: runs outside of the namespaces, when their processes have ended.
clean_up() {
	local group
	rm -rf "$WORK"
	group=$(memory_group)
	[[ ! -d $group ]] || find "$group" -depth -type d -delete
}

if [[ $$ != 1 ]]; then
	for tool in ip jq tcpdump nsenter; do
		command -v $tool >/dev/null || { echo "$0 needs $tool" >&2; exit 1; }
	done
	WORK=$(mktemp -d -p /tmp)
	export WORK
	trap clean_up EXIT
	timeout --foreground -s KILL "$((25 * ${ROUNDS:-1}))m" unshare --net --mount --pid --fork --mount-proc --kill-child bash "$0" "$@"
	exit
fi
# Nodes wait for each write to their disks. On a disk that other programs keep busy they would miss deadlines by chance.
mount -t tmpfs -o mode=700 none "$WORK"
mkdir "$WORK/bin" "$WORK/logs"
cp "${1:?usage: $0 GAVEL …}" "$WORK/bin/gavel"
ip link set lo up
ip link add farm type bridge
ip link set farm up
declare -A holder=() address=() node=()

say() { printf '%4d s  %s\n' $SECONDS "$*"; }
fail() {
	echo "FAIL: $*" >&2
	exit 1
}
trap 'echo "FAIL: ${BASH_SOURCE[0]}:$LINENO: $BASH_COMMAND" >&2' ERR

end() {
	local status=$?
	((status == 0)) || find "$WORK" -maxdepth 5 -type f \( -path "$WORK/logs/*" -o -name '*.log' -o -name log \) -size +0 -exec tail -v -n 15 {} + | cut -c1-300 >&2
	[[ -z ${KEEP:-} ]] || cp -a "$WORK" "$KEEP" || true
	stop "${!node[@]}" || true # workers remove their cgroups
	exit $status
}
trap end EXIT

# await WHAT COMMAND…: repeats the command until it succeeds, for at most three minutes.
await() {
	local what=$1 deadline=$((SECONDS + 180))
	shift
	until "$@" >"$WORK/logs/await" 2>&1; do
		((SECONDS < deadline)) || fail "waited in vain until $what"
		sleep 0.2
	done
}

# machine NAME: makes one. Its /srv is $WORK/NAME/srv. It gets its own boot id, because a farm counts workers with one id once.
# It mounts /proc once more, because a sandbox can mount /proc only while the machine has one in which no file is covered.
machine() {
	local own=$WORK/$1 number=$((${#address[@]} + 1))
	address[$1]=10.77.0.$number
	mkdir -p "$own/srv/bin" "$own/srv/home"
	mkdir -m 1777 "$own/tmp"
	ln "$WORK"/bin/* "$own/srv/bin/"
	unshare --net --mount --uts --ipc sh -ec 'hostname "$2"; mount --bind "$1/srv" /srv; mount --bind "$1/tmp" /tmp
		mount -t tmpfs none /run; mount -t tmpfs none /dev/shm; mount -o remount,bind,ro /
		mkdir /run/proc; mount -t proc proc /run/proc
		cat /proc/sys/kernel/random/uuid >/run/boot_id; mount --bind /run/boot_id /proc/sys/kernel/random/boot_id
		touch /tmp/up; exec sleep infinity' sh "$own" "$1" &
	holder[$1]=$!
	await "$1 is there" test -e "$own/tmp/up"
	ip link add "to-$1" master farm up type veth peer name eth0 netns "${holder[$1]}"
	on "$1" sh -ec "ip link set lo up; ip address add ${address[$1]}/24 dev eth0; ip link set eth0 up"
}

enter() {
	exec nsenter --target "${holder[$1]}" --net --mount --uts --ipc env -i -C /srv HOME=/srv/home USER=root PATH=/srv/bin:/usr/sbin:/usr/bin:/sbin:/bin "${@:2}"
}

# on MACHINE [VARIABLE=VALUE…] COMMAND…
on() { (enter "$@"); }

# start MACHINE[.NAME] [VARIABLE=VALUE…] COMMAND…: as on, in the background, until stop.
start() {
	enter "${1%.*}" "${@:2}" >>"$WORK/logs/$1" 2>&1 &
	node[$1]=$!
}

# stop MACHINE[.NAME]…
stop() {
	local name
	for name; do kill "${node[$name]}" 2>/dev/null || true; done
	for name; do
		wait "${node[$name]}" || true
		unset "node[$name]"
	done
}

# lose MACHINE: it vanishes for good. Packets to it are dropped, and no connection is closed.
lose() {
	ip link set "to-$1" down
	kill "${node[$1]}"
}

# capture COMMAND…: runs the command, and prints what of a build can be read on the bridge meanwhile.
capture() {
	tcpdump -Z root -B 65536 -U -i farm -w "$WORK/capture" 2>"$WORK/logs/tcpdump" >/dev/null &
	local dump=$! found=()
	await "tcpdump listens" grep -q listening "$WORK/logs/tcpdump"
	"$@" >&2
	on ci bash -c 'for to; do echo end-of-the-capture >/dev/udp/$to/9; done' bash "${address[@]}"
	await "tcpdump has written everything" grep -qaF end-of-the-capture "$WORK/capture"
	kill $dump
	wait $dump
	grep -qx '0 packets dropped by kernel' "$WORK/logs/tcpdump" || fail "the capture is not complete"
	(($(stat -c %s "$WORK/capture") > 20000)) || fail "hardly anything was captured"
	! grep -qaF told-on-the-way "$WORK/capture" || found+=(command)
	! grep -qaF kept-in-a-file "$WORK/capture" || found+=(blob)
	# HTTP/2 writes the name of the token's header in Huffman's code.
	! LC_ALL=C grep -qaP 'gavel-token|\x98\x7d\xcb\x42\xc9\x3f\x52\xd5' "$WORK/capture" || found+=(token)
	echo "${found[*]:-nothing}"
}

# The script defines `job COMMAND…`, which runs a command as a CI job on the machine ci.

# project: makes the sources of the builds.
project() { on ci sh -c 'mkdir src && echo kept-in-a-file >src/in'; }

# build NAME [COMMAND]: has a build made, which must be verified. It begins with the command. Its report is $WORK/NAME.json.
build() {
	job gavel submit --json --output out src -- sh -c "${2:+$2; }echo told-on-the-way; cat in >out; echo $1 >>out" >"$WORK/$1.json" 2>"$WORK/$1.err" ||
		fail "build $1: $(tail -n 5 "$WORK/$1.err") $(jq -c '{verdict, reason}' "$WORK/$1.json")"
	echo "$1" >>"$WORK/built"
}

# built N: whether so many builds have ended.
built() { (($(wc -l <"$WORK/built") >= $1)); }

# load NAME JOBS EACH: so many jobs make so many builds each, in the background, until drain.
load() {
	local j i
	loaders=()
	: >"$WORK/built"
	rm -f "$WORK/enough"
	for j in $(seq "$2"); do
		for i in $(seq "$3"); do [[ -e $WORK/enough ]] || build "$1-$j-$i"; done &
		loaders+=($!)
	done
}

drain() {
	local loader
	for loader in "${loaders[@]}"; do wait "$loader" || fail "a client has noticed"; done
}

# check NAME: the build's log, output and attestation are there and right.
check() {
	[[ $(job gavel logs "$(jq -r .build "$WORK/$1.json")") == *told-on-the-way* ]] || fail "the log of $1 is lost"
	check_result "$1"
}

# check_result NAME: check without the log.
check_result() {
	local id summary out=out-$1-$RANDOM
	id=$(jq -r .build "$WORK/$1.json")
	job gavel download "$id" -o "$out" &>"$WORK/logs/download"
	[[ $(job cat "$out/out") == $'kept-in-a-file\n'$1 ]] || fail "the output of $1 is wrong"
	summary=$(job gavel status --json "$id" | jq -r .summary)
	job gavel verify "$summary" "$out/out" &>"$WORK/logs/verify"
}

# audited N: an audit ends, and has replayed so many builds or has failed.
audited() { ! job gavel audit --fresh --json | jq -e ".builds < $1 and .deviations == []"; }

# audit N: the log has no violation, and at least so many builds. The newest are replayed once their epoch is published.
audit() {
	local builds
	await "gavel audit has replayed $1 builds" audited "$1"
	job gavel audit --fresh --json >"$WORK/logs/audit"
	builds=$(jq -e .builds "$WORK/logs/audit")
	((builds >= $1)) || fail "gavel audit has seen $builds builds, and there were at least $1"
	say "gavel audit finds no violation in $builds builds"
}
