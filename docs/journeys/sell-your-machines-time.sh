# The set-up of sell-your-machines-time.md, which testdata/machines/journey.sh runs.
for tool in busybox cc; do command -v $tool >/dev/null || fail "$page needs $tool"; done

# project MACHINE: gives it sources in app, and the root directory of an image in tools. build.sh takes so many seconds,
# and records who owns a file of the image. mark.sh finds Sam's directory in the sandbox's list of mounts.
project() {
	mkdir -p "$WORK/app" "$WORK/tools/bin"
	cp "$(command -v busybox)" "$WORK/tools/bin/sh" # of busybox-static
	for tool in sleep stat grep; do ln -s sh "$WORK/tools/bin/$tool"; done
	echo 'sleep "$1"; stat -c "$1 %u %g" /bin/sh >out' >"$WORK/app/build.sh"
	echo 'echo "$1" >out; ! grep -q /gavel-worker/ /proc/self/mountinfo || echo sam >>out' >"$WORK/app/mark.sh"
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

# rate_stands MACHINE: the customer comes when the machine's rate counts. A person needs longer than that to type a command.
rate_stands() { await "the rate of $1 stands" as_user on "$1" "gavel pool show rate | grep '$1 asks'"; }

# signal MACHINE SIGNAL: sends it to the commands that the machine runs in the background.
signal() {
	local name
	for name in "${!node[@]}"; do [[ $name != "$1".* ]] || kill "-$2" "${node[$name]}"; done
}

stall() { signal "$1" STOP; }

# stop_worker MACHINE: its owner ends the commands that it runs in the background, and waits for them.
stop_worker() {
	local name
	for name in "${!node[@]}"; do [[ $name != "$1".* ]] || stop "$name"; done
}

# go_on MACHINE: ends its stall. Its owner reads the log later, when the worker has caught up with the farm.
go_on() {
	signal "$1" CONT
	await "$1 has caught up" on "$1" awk '/lost stake/ { lost = 1 } /said hello/ { back = 1 } lost && /has risen/ { full = 1 } END { exit !(back && full) }' home/gavel-worker/worker.log
}
