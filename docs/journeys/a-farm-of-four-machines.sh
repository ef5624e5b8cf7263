# The set-up of a-farm-of-four-machines.md, which testdata/machines/journey.sh runs.
. "$(dirname "$page")/make-a-release.sh" # for project
command -v pkill >/dev/null || fail "$page needs pkill"

files_of() { find "$WORK/$1/srv/home/farm" -maxdepth 2 -type f 2>/dev/null | sort || true; }

# kill_joins MACHINE INVITATION: starts the join again and again until it is complete. Each try is killed when it has
# written a new file, or else a little later than the try before.
kill_joins() {
	local tries=0 before until
	until [[ -e $WORK/$1/srv/home/farm/worker/worker.json ]]; do
		((++tries < 100)) || fail "the join of $1 is not complete after $tries tries"
		before=$(files_of "$1") until=$((${EPOCHREALTIME/./} + tries * 100000))
		as_user start "$1.killed" "exec gavel up --join $2"
		while [[ $(files_of "$1") == "$before" ]] && ((${EPOCHREALTIME/./} < until)); do
			! ended "$1.killed" || fail "the join of $1 has failed after $((tries - 1)) kills: $(tail -n 3 "$WORK/logs/$1.killed")"
		done
		pkill -KILL -u "${uid[$1]}" || kill -KILL "${node[$1.killed]}"
		stop "$1.killed" 2>/dev/null # Bash reports the kill
	done
	say "the join of $1 was killed $tries times"
}

# has_said MACHINE WORD…: waits until a command in the background has printed these words.
has_said() { await "$1 has said: ${*:2}" grep -qF "${*:2}" "$WORK/logs/$1".[0-9]*; }

# cut_power MACHINE…: kills all their programs at once.
cut_power() {
	local name
	for name; do pkill -KILL -u "${uid[$name]}"; done
	for name; do stop $(printf '%s\n' "${!node[@]}" | grep "^$name\."); done
}

# vanish MACHINE: it is gone for good, and closes no connection.
vanish() {
	ip link set "to-$1" down
	cut_power "$1"
}

# next_address is the address that DHCP gives a machine later. Machines behind the proxy already have it in NO_PROXY.
next_address=10.77.0.101
eval "first_$(declare -f coordinator_hosts)"
coordinator_hosts() { echo "$(first_coordinator_hosts),$next_address"; }

# new_lease MACHINE: it loses its power, and comes back with another address. Its name follows.
new_lease() {
	local hosts
	cut_power "$1"
	on "$1" sh -ec "ip address flush dev eth0; ip address add $next_address/24 dev eth0; ip route replace default dev eth0"
	hosts=$(sed "s/^${address[$1]} /$next_address /" "$WORK/hosts")
	echo "$hosts" >"$WORK/hosts" # in place, because each machine has mounted this file
	address[$1]=$next_address
}
