#!/bin/sh
# Runs as root in the virtual machine of make cgroup2, with gavel's files in /mnt. PARTS, such as
# doctor,units, chooses among the functions below. Its last line is "all passed" if nothing failed.
set -u
export HOME=/root LANG=C.UTF-8 SYSTEMD_COLORS=0 SYSTEMD_PAGER=
cd /root || exit
failed=0

# expect WHAT PATTERN COMMAND…: the command's output must match.
expect() {
	what=$1 pattern=$2
	shift 2
	"$@" >said 2>&1
	if grep -Eq -- "$pattern" said; then
		echo "ok      $what"
	else
		echo "FAILED  $what: want $pattern"
		tail -n 20 said
		failed=1
	fi
}

# eventually COMMAND…: repeats it until it succeeds, and then prints "done".
eventually() {
	for _ in $(seq 300); do
		! "$@" >/dev/null 2>&1 || { echo done; return; }
		sleep 1
	done
	"$@"
}

scope() { systemd-run --quiet --scope -p Delegate=yes "$@"; }
service() { systemd-run --quiet --wait --pipe --collect "$@" </dev/null; }

doctor() {
	expect "root in a delegated scope" '^isolation +full' scope gavel doctor
	expect "root without delegation is told what to change" 'Delegate=yes' gavel doctor
	expect "a user with delegation lacks only users of its own" '^1$' eval 'service -p User=gavel -p Delegate=yes gavel doctor >report; cat report; grep -c ^problem report'
	expect "a unit without namespaces" '^isolation +none' service -p RestrictNamespaces=yes gavel doctor
	for runtime in crun runc; do
		expect "$runtime in a delegated scope" '^isolation +full' scope gavel doctor --sandbox oci --runtime $runtime
	done
}

build() {
	script=$1
	shift
	gavel submit --validators 1 --output out "$@" src -- sh -c "$script"
}
below() { find "/sys/fs/cgroup$(systemctl show -P ControlGroup "$1")" -name "$2" -exec cat {} +; }
sleeps() { busybox pidof sleep | xargs -rn 1 sh -c 'cat /proc/$0/cmdline' | grep -qa 3600; }
sleeps_not() { ! sleeps; }

# limits UNIT: builds on the farm of GAVEL_FARM meet their limits, in cgroups below the unit.
limits() {
	expect "$1 builds" '^done$' eval 'build "echo >out" && echo done'
	expect "$1 stops a build at its memory limit" 'out.of.memory' build "tail /dev/zero" --memory 64MiB --json
	id=$(build 'sleep 3600' --memory 96MiB --cpus 0.5 --detach 2>/dev/null)
	expect "$1 begins a long build" '^done$' eventually sleeps
	expect "$1 sets memory.max" '^100663296$' below "$1" memory.max
	expect "$1 sets cpu.max" '^50000 100000$' below "$1" cpu.max
	expect "$1 sets pids.max" '^5[12][0-9]$' below "$1" pids.max
}

# killed UNIT…: a kill leaves no build running, and the units start again.
killed() {
	systemctl kill --kill-whom=main --signal=KILL "$@"
	expect "$1 leaves nothing running when it is killed" '^done$' eventually sleeps_not
	expect "$1 starts again" '^done$' eventually systemctl is-active "$1"
	gavel cancel "$id" >/dev/null 2>&1 # unless it has failed by now
	expect "$1 builds again" '^done$' eventually build "echo again >out"
}

farm() {
	echo 'GAVEL_UP=--private --coordinators 1 --workers 2' >/etc/default/gavel-farm
	export GAVEL_FARM=/var/lib/gavel/farm
	expect "gavel-farm starts" '^active' eval 'systemctl start gavel-farm; systemctl is-active gavel-farm'
	expect "both workers of gavel-farm have cgroups" '^0$' eval 'cat $GAVEL_FARM/worker-[12]/log | grep -c "limits are weaker"'
	limits gavel-farm.service
	killed gavel-farm.service
	expect "gavel-farm stops" '^success' eval 'systemctl stop gavel-farm; systemctl show -P Result gavel-farm'
}

# start UNIT ARGUMENTS: with a configuration outside /etc/gavel, as docs/guides/operating/SERVICE.md says.
start() {
	mkdir -p "/etc/systemd/system/$1.d"
	printf '[Service]\nExecStart=\nExecStart=gavel %s --log-file -\n' "$2" >"/etc/systemd/system/$1.d/override.conf"
	systemctl daemon-reload
	expect "$1 starts" '^active' eval "systemctl start $1; systemctl is-active $1"
}

units() {
	export GAVEL_FARM=/var/lib/gavel/first
	service -p User=gavel -p StateDirectory=gavel gavel cluster init --private --dir $GAVEL_FARM --listen 127.0.0.1:7310
	start gavel-coordinator@first.service "coordinator --config $GAVEL_FARM/coordinator.json"
	gavel cluster status --wait >/dev/null 2>&1
	for name in a b; do
		$(gavel cluster invite --worker --operator "$name" 2>/dev/null) --name "worker-$name" --dir /var/lib/gavel-worker/$name 2>/dev/null
		start gavel-worker@$name.service "worker --config /var/lib/gavel-worker/$name/worker.json"
	done
	expect "both workers have cgroups" '^0$' eval 'journalctl -u "gavel-worker@*" | grep -c "limits are weaker"'
	limits 'system-gavel\x2dworker.slice'
	killed gavel-worker@a.service gavel-worker@b.service
	expect "the units stop" '^success$' eval 'systemctl stop "gavel-worker@*" && systemctl stop gavel-coordinator@first && systemctl show -P Result gavel-coordinator@first'
}

# Only the probes whose result depends on cgroups; make probe has all.
probes() {
	scope probe -v -program /usr/bin/probe-inside -runner '^native(, kept)?$' -vary '^$' -only '^(exhaustion|orphans)$|cgroup' -share 2 || failed=1
	scope probe -v -program /usr/bin/probe-inside -runner '^(crun|runc)$' -vary '^$' -only '^(fork-bomb|memory|cpu-hog|orphan-daemon|cgroup-limits)$' || failed=1
}

cp -a /mnt/usr /
systemd-sysusers >/dev/null 2>&1
systemctl daemon-reload
systemctl start dbus
mkdir src
echo "Linux $(uname -r), $(systemctl --version | head -n 1)"
expect "cgroups are of version 2" '^cgroup2fs$' stat -fc %T /sys/fs/cgroup
for part in $(echo "${PARTS:-doctor,farm,units,probes}" | tr , ' '); do
	echo "== $part"
	$part || failed=1
done
if [ $failed = 0 ]; then
	echo "all passed"
else
	journalctl -p warning -n 30 -u 'gavel*'
fi
