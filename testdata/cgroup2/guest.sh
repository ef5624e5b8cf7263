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
	expect "root with a strict umask" '^isolation +full' eval '(umask 077; scope gavel doctor)'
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

start() { expect "$1 starts" '^active' eval "systemctl enable --now $1; systemctl is-active $1"; }

# found NAME PORT [STEP]: starts a coordinator and the workers NAME-a and NAME-b, as docs/guides/operating/MACHINES.md says.
# STEP runs before a unit starts, with its name and its configuration.
found() {
	export GAVEL_FARM=/var/lib/gavel/$1
	gavel cluster init --private --dir "$GAVEL_FARM" --listen "127.0.0.1:$2"
	${3:-true} "gavel-coordinator@$1.service" "$GAVEL_FARM/coordinator.json"
	start "gavel-coordinator@$1.service"
	gavel cluster status --wait >/dev/null 2>&1
	for name in "$1-a" "$1-b"; do
		$(gavel cluster invite --worker --operator "$name" 2>/dev/null) --name "$name" --dir "/var/lib/gavel-worker/$name" 2>/dev/null
		${3:-true} "gavel-worker@$name.service" "/var/lib/gavel-worker/$name/worker.json"
		start "gavel-worker@$name.service"
	done
}

units() {
	found first 7310
	expect "both workers have cgroups" '^0$' eval 'journalctl -u "gavel-worker@*" | grep -c "limits are weaker"'
	limits 'system-gavel\x2dworker.slice'
	killed gavel-worker@first-a.service gavel-worker@first-b.service
	expect "the units stop" '^success$' eval 'systemctl stop "gavel-worker@*" && systemctl stop gavel-coordinator@first && systemctl show -P Result gavel-coordinator@first'
}

# session COMMAND: runs it in a new login session of an ordinary user.
session() { su --login somebody --command "$1" </dev/null; }

# up DIR [LAUNCHER]: the user starts a farm, which runs until down.
up() {
	export GAVEL_FARM=/home/somebody/$1
	session "echo \$\$ >pid; exec ${2:-} gavel up --dir $1 --listen 127.0.0.1:0 --private --coordinators 1 --workers 2" >"$1.up" 2>&1 &
	expect "the user's farm $1 starts" '^done$' eventually grep -q '^ready' "$1.up"
}
down() { kill "$(cat /home/somebody/pid)" && wait; }

# submit SCRIPT [FLAGS]: the user builds on that farm.
submit() { session "mkdir -p src; gavel submit --farm $GAVEL_FARM --validators 1 --output out ${2:-} src -- sh -c '$1'"; }

# login: a shell's session has no cgroups of its own, so limits are polled. The user's systemd gives some.
login() {
	expect "the user has a session" '^0::/user.slice/user-1000.slice/session-.*scope$' session 'cat /proc/self/cgroup'
	expect "gavel doctor says how a user gets cgroups" 'systemd-run' session 'gavel doctor'
	up polled
	expect "its limits are polled" 'limits are weaker' cat "$GAVEL_FARM/worker-1/log"
	expect "it builds within limits" '^done$' eval 'submit "echo >out" "--memory 64MiB --pids 20" && echo done'
	expect "it stops a build at its memory limit" 'out.of.memory' submit "tail /dev/zero" "--memory 64MiB --json"
	expect "it names the limit of processes" 'reached its limit of 20 processes' submit 'while :; do sleep 1000 & done' "--pids 20"
	down
	up delegated "systemd-run --user --quiet --scope -p Delegate=yes"
	expect "its workers have cgroups" '^0$' eval 'cat $GAVEL_FARM/worker-[12]/log | grep -c "limits are weaker"'
	limits user@1000.service
	down
}

# labels PATTERN: prints the AppArmor profiles of the processes whose command line begins with it.
labels() { grep -la "^$1" /proc/[0-9]*/cmdline 2>/dev/null | sed 's/cmdline$/attr\/apparmor\/current/' | xargs cat | sort -u | paste -s; }

# as_on_ubuntu COMMAND: the user runs it, and sees the setting that only Ubuntu's kernel has.
as_on_ubuntu() {
	unshare --mount sh -c 'mount -t tmpfs none /proc/sys/kernel && echo 1 >/proc/sys/kernel/apparmor_restrict_unprivileged_userns && su --login somebody --command "$0"' "$1"
}

# apparmor: Debian lacks Ubuntu's restriction of user namespaces, so a profile around the user's shell imitates it.
apparmor() {
	cat >restricted <<-'END'
		abi <abi/4.0>,
		profile restricted flags=(attach_disconnected,mediate_deleted) {
		  capability, network, mount, umount, pivot_root, signal, ptrace, unix, dbus, mqueue,
		  /{,**} rwlkm,
		  /{,**} pix,
		  deny userns,
		}
	END
	apparmor_parser --replace restricted
	within='aa-exec -p restricted -- env'
	expect "the package has loaded its profile" '^gavel \(unconfined\)$' cat /sys/kernel/security/apparmor/profiles
	expect "other programs get no user namespace" 'denied' session "$within unshare --user true"
	copy='/home/somebody/o'\''b "é"/@{a,b}*\/gavel'
	install -D /usr/bin/gavel "$copy"
	expect "a copy of gavel gets none" '^problem.*namespaces: permission denied' as_on_ubuntu "$within ./o*/*/gavel doctor"
	sed -n 's/^change.*user namespaces: //p' said | sed 's/sudo //g' | sh
	expect "the command that its doctor prints allows them" '^isolation +weaker, with the sandbox native' session "$within ./o*/*/gavel doctor"
	apparmor_parser --remove /etc/apparmor.d/gavel-* && rm /etc/apparmor.d/gavel-*
	up confined "$within"
	expect "the installed gavel builds under its profile" '^done$' eval 'submit "grep -qx \"gavel (unconfined)\" /proc/self/attr/apparmor/current && echo >out" && echo done'
	expect "the program that it starts from memory has the profile" '^gavel \(unconfined\)$' labels gavel-spawner
	expect "a build gets no user namespace through it" 'not permitted' submit "unshare --user true"
	down
	sh /mnt/prerm remove
	expect "a removal takes the profile away" '^0$' eval '{ cat /sys/kernel/security/apparmor/profiles; ls /etc/apparmor.d; } | grep -c ^gavel'
	mv /etc/apparmor.d/abi/4.0 abi
	expect "an older AppArmor gets no profile" '^0$' eval 'sh /mnt/postinst configure && ls /etc/apparmor.d | grep -c ^gavel'
	mv abi /etc/apparmor.d/abi/4.0
	sh /mnt/postinst configure
}

# override UNIT CONFIGURATION: the units of releases up to beabdd49 must be told where a configuration is.
override() {
	role=${1%@*}
	mkdir -p "/etc/systemd/system/$1.d"
	printf '[Service]\nExecStart=\nExecStart=gavel %s --config %s --log-file -\n' "${role#gavel-}" "$2" >"/etc/systemd/system/$1.d/override.conf"
	[ "$role" = gavel-worker ] || chown -R gavel: /var/lib/gavel
	systemctl daemon-reload
}

# outdated: prints how many of gavel's processes run a program that was replaced or removed.
outdated() { ls -l /proc/[0-9]*/exe 2>/dev/null | grep -c '/usr/bin/gavel.* (deleted)'; }

# package: /mnt/old.deb is installed, upgraded to /mnt/new.deb and removed.
package() {
	expect "the old package installs" '^done$' eval 'dpkg -i /mnt/old.deb && echo done'
	gavel --version
	found old 7320 override
	expect "the old farm builds" '^done$' eval 'build "echo before >out" --json >before.json && echo done'
	expect "the upgrade ends well" '^done$' eval 'dpkg -i /mnt/new.deb && echo done'
	gavel --version
	expect "no unit runs the old program" '^0$' outdated
	expect "all three units run" '^3$' eval 'systemctl is-active gavel-coordinator@old gavel-worker@old-a gavel-worker@old-b | grep -c ^active'
	rm -r /etc/systemd/system/gavel-*.service.d
	systemctl daemon-reload
	expect "the units need no override" '^done$' eval 'systemctl restart gavel-coordinator@old gavel-worker@old-a gavel-worker@old-b && echo done'
	expect "the farm takes the newest rules" '^done$' eventually gavel cluster rules newest
	expect "the upgraded farm builds" '^done$' eval 'build "echo after >out" && echo done'
	id=$(sed -E 's/.*"build": ?"([0-9a-f]+)".*/\1/;t;d' before.json | head -n 1)
	# Both workers are on this computer, and count as one machine.
	expect "the old build downloads and proves" '^before$' eval 'gavel download "$id" -o got && gavel prove --validators 0 got/out -o got.proof && cat got/out'
	GAVEL_FARM= $(gavel cluster invite 2>/dev/null) --name second --dir /var/lib/gavel/second --listen 127.0.0.1:7330
	start gavel-coordinator@second.service
	expect "a coordinator that root has joined counts" '^2$' eval 'gavel cluster status --wait --json | grep -o \"member\" | wc -l'
	expect "a removal stops all units" '^0$' eval 'dpkg -r gavel; systemctl list-units --state=active --no-legend "gavel-*.service" | wc -l'
	expect "nothing of gavel runs" '^0$' outdated
	expect "a purge disables them" '^0$' eval 'dpkg -P gavel; find /etc/systemd -name "gavel*" | wc -l'
	expect "a purge keeps the farm" 'keys/admin$' ls "$GAVEL_FARM/keys/admin"
}

# Only the probes whose result depends on cgroups; make probe has all.
probes() {
	scope probe -v -program /usr/bin/probe-inside -runner '^native(, kept)?$' -vary '^$' -only '^(exhaustion|orphans)$|cgroup' -share 2 || failed=1
	scope probe -v -program /usr/bin/probe-inside -runner '^(crun|runc)$' -vary '^$' -only '^(fork-bomb|memory|cpu-hog|orphan-daemon|cgroup-limits)$' || failed=1
}

if [ -d /mnt/usr ]; then
	cp -a /mnt/usr /
	sh /mnt/postinst configure >/dev/null
fi
systemctl start dbus systemd-logind systemd-user-sessions
useradd --create-home --uid 1000 somebody
mkdir src
echo "Linux $(uname -r), $(systemctl --version | head -n 1)"
expect "cgroups are of version 2" '^cgroup2fs$' stat -fc %T /sys/fs/cgroup
for part in $(echo "${PARTS:-apparmor,doctor,login,farm,units,probes}" | tr , ' '); do
	echo "== $part"
	$part || failed=1
done
if [ $failed = 0 ]; then
	echo "all passed"
else
	journalctl -p warning -n 30 -u 'gavel*'
fi
