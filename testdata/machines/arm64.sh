#!/usr/bin/env bash
# arm64.sh GAVEL ARM64_GAVEL GUEST: three arm64 machines in QEMU join a running farm of x86-64 machines, by the commands
# of WORKERS.md and with default settings. One project then releases a file for each architecture, twice.
# GUEST is the folder of internal/tools/scripts/arm64-guest. Exit status 0 says that all went right.
. "$(dirname "$0")/lib.sh"
arm64_gavel=$2 guest=${3:?usage: $0 GAVEL ARM64_GAVEL GUEST}
[[ $(uname -m) == x86_64 ]] || fail "$0 runs only on x86-64"
for tool in qemu-system-aarch64:qemu-system-arm busybox:busybox-static git:git; do
	command -v "${tool%:*}" >/dev/null || fail "$0 needs ${tool%:*}: apt-get install ${tool#*:}"
done

admin() { on c1 GAVEL_FARM=farm gavel "$@"; }
job() { on ci "GAVEL_FARM=${address[c1]}:7300" "GAVEL_KEY=$key" "$@"; }
in_app() { job env -C app "$@"; }
invite() { admin cluster invite --worker --operator acme "$@" 2>"$WORK/logs/invite"; }

# logged NAME COMMAND…: the command must succeed. What it prints goes into that log.
logged() { "${@:2}" &>"$WORK/logs/$1" || fail "${*:2}: exit status $?"; }

# idle POOL ARCHITECTURE: whether the pool has three workers, all idle and of that architecture.
idle() {
	admin worker list --json | jq -e --arg pool "$1" --arg class "linux/$2" \
		'map(select(.pool == $pool)) | length == 3 and all(.state == "idle" and (.class | startswith($class)))'
}

pack_guest() {
	local root=$WORK/guest
	install -D -t "$root/usr/bin" "$guest/busybox"
	install "$arm64_gavel" "$root/usr/bin/gavel"
	install "$(dirname "$0")/arm64-init.sh" "$root/init"
	ln -s usr/bin "$root/bin"
	cp -r "$guest/modules" "$root"
	(cd "$root" && find . | busybox cpio -o -H newc) >"$WORK/initrd"
}

# boot NAME: starts an arm64 machine on the bridge. Its console is its log.
boot() {
	address[$1]=10.77.0.$((${#address[@]} + 1))
	ip tuntap add "to-$1" mode tap
	ip link set "to-$1" master farm up
	qemu-system-aarch64 -M virt -cpu cortex-a72 -smp 1 -m 3G -nodefaults -display none -no-reboot -serial "file:$WORK/logs/$1" \
		-netdev "tap,id=farm,ifname=to-$1,script=no,downscript=no" -device "virtio-net-device,netdev=farm,mac=52:54:00:00:00:0${#address[@]}" \
		-kernel "$guest/kernel" -initrd "$WORK/initrd" -append "console=ttyAMA0 quiet panic=-1 name=$1 address=${address[$1]}" &>"$WORK/logs/$1.qemu" &
	node[$1]=$!
	await "$1 has booted" booted_or_ended "$1"
	in_guest "$1" true || fail "$1 has not booted: $(head -n 20 "$WORK/logs/$1")"
}

booted_or_ended() { in_guest "$1" true || ! kill -0 "${node[$1]}"; }

# in_guest NAME COMMAND: runs a line of shell there. It prints both of the command's streams, and has its exit status.
in_guest() {
	local answer
	answer=$(on ci timeout 5m bash -ec 'exec 3<>"/dev/tcp/$1/23"; echo "$2" >&3; cat <&3' bash "${address[$1]}" "$2") || return
	sed '$d' <<<"$answer"
	[[ ${answer##*$'\n'} == 0 ]]
}

# add_image NAME BUSYBOX [FLAG…]
add_image() {
	install -D "$2" "$WORK/ci/srv/$1/bin/busybox"
	for tool in sh cat uname; do ln -s busybox "$WORK/ci/srv/$1/bin/$tool"; done
	logged image job gavel image add "$1" "dir:$1" "${@:3}"
}

image_digest() { job gavel image list | awk -v name="$1" '$1 == name || $1 == name ":latest" { print $2 }'; }

# ran_on REPORT PREFIX: the three machines whose names begin so have made a build, and have agreed.
ran_on() {
	jq -e --arg prefix "$2" '.verdict == "agreed" and ([.winner, (.validators[] | select(.agreed) | .worker)] | sort == [$prefix + ("1", "2", "3")])' "$1" >/dev/null ||
		fail "the machines ${2}1 to ${2}3 have not agreed: $(jq -c '{verdict, reason, winner, validators}' "$1")"
}

# submit NAME PREFIX PROCESSOR FLAG…: a new build runs on the machines with that prefix, and finds that processor.
submit() {
	job gavel submit --json --download --output out "${@:4}" src -- sh -c "uname -m >out # $1" >"$WORK/logs/$1.json" 2>"$WORK/logs/$1.err" ||
		fail "build $1: exit status $?"
	ran_on "$WORK/logs/$1.json" "$2"
	[[ $(job cat src/out) == "$3" ]] || fail "build $1 has run on $(job cat src/out), and not on $3"
}

found() {
	local name
	for name in c1 ci x1 x2 x3; do machine $name; done
	logged init on c1 gavel cluster init --farm farm --private --listen "${address[c1]}:7300"
	start c1 gavel coordinator --config farm/coordinator.json
	logged status admin cluster status --wait
	key=$(admin keys export farm/keys/requester 2>/dev/null)
	for name in x1 x2 x3; do
		logged join on $name $(invite) --name $name
		start $name gavel worker --config gavel-worker/worker.json
	done
	await "three x86-64 workers are there" idle default amd64
	project
	add_image tools "$(command -v busybox)"
	submit before x x86_64 --image tools
	say "a farm of three x86-64 workers builds in an image"
}

join_arm64() {
	local name create='gavel pool create arm64 --lane house --own --class linux/arm64 --domain machine'
	pack_guest
	for name in a1 a2 a3; do boot $name; done
	say "three machines have booted: $(in_guest a1 'uname -srm')"

	! in_guest a1 "$(invite) --name a1" >"$WORK/logs/refusal" || fail "the x86-64 pool has taken an arm64 machine"
	grep -qF "$create" "$WORK/logs/refusal" || fail "the refusal does not say how to make a pool"
	grep -qF "$create" "$(dirname "$0")/../../docs/guides/operating/WORKERS.md" || fail "the manual teaches another command than $create"
	logged pool on c1 GAVEL_FARM=farm $create
	for name in a1 a2 a3; do
		in_guest $name "$(invite --pool arm64) --name $name" >"$WORK/logs/$name.join"
		in_guest $name 'gavel worker --config gavel-worker/worker.json >/dev/console 2>&1 &'
	done
	await "three arm64 workers are there" idle arm64 arm64
	say "the default pool has refused an arm64 machine, and three have joined the pool that the refusal names"
}

build_on_both() {
	add_image tools-arm "$guest/busybox" --arch arm64
	submit after x x86_64 --image tools
	submit arm64-image a aarch64 --pool arm64 --image tools-arm
	submit arm64-host a aarch64 --pool arm64
	! job gavel submit --pool arm64 --image tools src -- sh -c : &>"$WORK/logs/misfit" || fail "the arm64 pool has run an x86-64 image"
	grep -q 'amd64.*arm64\|arm64.*amd64' "$WORK/logs/misfit" || fail "the refusal of an x86-64 image does not name the architectures"
	say "each pool builds in its own image, and the arm64 pool refuses the other one"
}

# describe_project: gavel init writes the table [release], and the two jobs replace the one that it has guessed.
describe_project() {
	local app=$WORK/ci/srv/app table
	mkdir "$app"
	echo 'echo "$GAVEL_GIT_DESCRIBE $(uname -m)" >"$1"' >"$app/build.sh"
	job git config --global user.name ci
	job git config --global user.email ci@example.org
	in_app git init -qb main
	logged init-project in_app gavel init --write --image tools --output app
	table=$(sed -n '/^\[release\]/,$ { s/^jobs = .*/jobs = ["amd64", "arm64"]/; p }' "$app/gavel.toml")
	cat >"$app/gavel.toml" <<-END
		[jobs.amd64]
		pool = "default"
		image = "$(image_digest tools)"
		command = "sh build.sh app-amd64"
		outputs = ["app-amd64"]

		[jobs.arm64]
		pool = "arm64"
		image = "$(image_digest tools-arm)"
		command = "sh build.sh app-arm64"
		outputs = ["app-arm64"]

		$table
	END
	in_app git add .
}

# released TAG FILE PREFIX PROCESSOR: the file has recorded that processor, and passes the check of a reader who has no farm.
# The proof says that a machine with that prefix has built it.
released() {
	local file=release/$1/$2
	[[ $(in_app cat "$file") == "$1 $4" ]] || fail "$file has $(in_app cat "$file"), and not $1 $4"
	on ci env -C app gavel verify --json --release "$1" "$file" >"$WORK/logs/verify"
	jq -e --arg file "$2" --arg prefix "$3" \
		'.steps | map(select(.outputs == [$file])) | length == 1 and all((.worker | startswith($prefix)) and .confirmations == 2)' "$WORK/logs/verify" >/dev/null ||
		fail "the proof of $file has other steps: $(jq -c '[.steps[] | {outputs, worker, confirmations}]' "$WORK/logs/verify")"
}

release() {
	in_app git commit -q --allow-empty -m "Release $1"
	in_app git tag "$1"
	logged release in_app gavel release
	logged verify on ci env -C app gavel verify "release/$1"
	released "$1" app-amd64 x x86_64
	released "$1" app-arm64 a aarch64
	say "$1 has a file from each architecture, and gavel verify passes the folder and each file"
}

found
join_arm64
build_on_both
describe_project
release v1.0.0
release v1.0.1
admin worker list --json >"$WORK/logs/workers"
jq -e 'length == 6 and all(.suspended or .penalty_points or .sick | not)' "$WORK/logs/workers" >/dev/null || fail "a worker is sick or suspended, or has penalty points"
say "none of the six workers is sick or suspended, or has penalty points"
audit 7 # of 8: the log that is read may lack the newest
