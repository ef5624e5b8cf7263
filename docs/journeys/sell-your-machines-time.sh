# The set-up of sell-your-machines-time.md, which testdata/machines/journey.sh runs.
for tool in busybox cc pgrep; do command -v $tool >/dev/null || fail "$page needs $tool"; done

# at_most N commands until COMMAND…: counts the commands of gavel that the page types up to that one, which counts too.
at_most() {
	local step count=0
	for step in "${!commands[@]}"; do
		[[ ${machines[step]} ]] || continue
		count=$((count + $(grep -ow gavel <<<"${commands[step]}" | wc -l || true)))
		[[ ${commands[step]} == "${*:4}" ]] || continue
		((count <= $1)) || fail "the way to ${*:4} has $count commands, and may have $1"
		say "the way to ${*:4} has $count commands"
		return
	done
	fail "$page never types ${*:4}"
}

# said MACHINE WORD…: whether one of its commands in the background has printed these words.
said() { grep -qF "${*:2}" "$WORK/logs/$1".[0-9]*; }

has_said() { await "$1 has said: ${*:2}" said "$@"; }

has_not_said() { ! said "$@" || fail "$1 has said too early: ${*:2}"; }

# within SECONDS FUNCTION ARGUMENT…: the function must not take longer.
within() {
	local began=$SECONDS
	"${@:2}"
	((SECONDS - began <= $1)) || fail "${*:2}: that took $((SECONDS - began)) s, and may take $1 s"
}

# published MACHINE KIND: its user comes when the farm has published a booking of that kind. That takes about two seconds.
published() { await "the log has the $2 of $1" as_user on "$1" "gavel statement | grep '^ *$2 ' && rm invoice-*.json statement-*.csv"; }

# project MACHINE: gives it sources in app, and the root directory of an image in tools. build.sh takes so many seconds,
# and records who owns a file of the image. mark.sh finds Sam's directory in the sandbox's list of mounts.
project() {
	mkdir -p "$WORK/app" "$WORK/tools/bin"
	cp "$(command -v busybox)" "$WORK/tools/bin/sh" # of busybox-static
	for tool in sleep stat grep; do ln -s sh "$WORK/tools/bin/$tool"; done
	echo 'sleep "$1"; stat -c "$1 %u %g" /bin/sh >out' >"$WORK/app/build.sh"
	echo 'echo "$1" >out; ! grep -q /spare/worker/ /proc/self/mountinfo || echo sam >>out' >"$WORK/app/mark.sh"
	echo 'int main(void) { return 0; }' >"$WORK/app/main.c"
	give "$1" . "$WORK/app" "$WORK/tools"
}

# newer_cc MACHINE: installs a compiler with another version and one other default, as a newer distribution has.
newer_cc() {
	on "$1" sh -ec 'mount -t tmpfs -o mode=755 none /usr/local/bin; cat >/usr/local/bin/cc; chmod 755 /usr/local/bin/cc' <<-'END'
		#!/bin/sh
		[ "$1" = --version ] && { echo "cc 99.1.0"; exit; }
		exec /usr/bin/cc -fstack-protector-all "$@"
	END
}

# rate_stands MACHINE WORKER: the customer comes when the worker's rate counts. A person needs longer than that to type a command.
rate_stands() { await "the rate of $1 stands" as_user on "$1" "gavel pool show rate | grep '$2 asks'"; }

# signal MACHINE SIGNAL: sends it to the worker that gavel up runs on the machine.
signal() {
	local name
	for name in "${!node[@]}"; do [[ $name != "$1".* ]] || kill "-$2" $(pgrep -P "${node[$name]}"); done
}

stall() { signal "$1" STOP; }

# go_on MACHINE: ends its stall. Its owner reads the log later, when the worker has caught up with the farm.
go_on() {
	signal "$1" CONT
	await "$1 has caught up" on "$1" awk '/lost stake/ { lost = 1 } /said hello/ { back = 1 } lost && /has risen/ { full = 1 } END { exit !(back && full) }' home/spare/worker/worker.log
}
