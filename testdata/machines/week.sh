#!/usr/bin/env bash
# week.sh GAVEL OLD: the chores of an ordinary week, all on one farm with prices. It has six Docker workers, a seller with
# an engine and a disk of his own, an image, and Bazel with a token. The release OLD founds it, and GAVEL replaces OLD under
# load. Then the seller's engine stops and hangs, his disk fills, his image is removed, and keys rotate. At last a backup is
# restored. Exit status 0 says that all went right. The script starts both engines itself.
repository=$(cd "$(dirname "$0")/../.." && pwd)
. "$(dirname "$0")/lib.sh"
for tool in bazel busybox curl docker dockerd; do command -v $tool >/dev/null || fail "$0 needs $tool"; done
mv "$WORK/bin/gavel" "$WORK/bin/new"
cp "${2:?usage: $0 GAVEL OLD}" "$WORK/bin/gavel"

# An engine must see its workers' mounts, so all programs share the script's own namespaces.
mount -t tmpfs none /run
mkdir -p "$WORK/home"
enter() { exec env -i -C "$WORK" HOME="$WORK/home" USER=root PATH="$WORK/bin:/usr/sbin:/usr/bin:/sbin:/bin" "${@:2}"; }
job() { on ci GAVEL_FARM="$WORK/farm" GAVEL_KEY="$WORK/ci-key" "$@"; }
admin() { on host GAVEL_FARM="$WORK/farm" gavel "$@"; }
sam() { on sam GAVEL_FARM="$WORK/sam" gavel "$@"; }
cd "$WORK"

# engine NAME: starts a Docker engine without networks.
engine() {
	echo '{}' >engine.json # in place of the machine's settings
	start "$1.engine" dockerd --config-file engine.json --host "unix://$WORK/$1.sock" --data-root "$WORK/$1-engine" --exec-root "/run/$1-engine" --pidfile "/run/$1.pid" \
		--bridge none --iptables=false --containerd-namespace "$1"
	await "the engine of $1 answers" docker --host "unix://$WORK/$1.sock" version
}

# run PROGRAM NODE
run() { start "host.$2" DOCKER_HOST="unix://$WORK/host.sock" "$1" "${2%-*}" --config "farm/$2/$2.json"; }
run_sam() { start sam.worker DOCKER_HOST="unix://$WORK/sam.sock" gavel worker --config sam/worker.json --rate 0.001 --sandbox docker --metrics-listen 127.0.0.1:9400; }
answer() { admin cluster status --json | jq -e 'all(.nodes[]; .state == "leader" or .state == "follower")'; }
sam_is() { admin worker list 2>/dev/null | grep -E "^sam +($1) "; }
stake() { admin worker list --json | jq -e '.. | objects | select(.name? == "sam") | .stake'; }

# build NAME: has a build made in the image, which must be verified. Its report is $WORK/NAME.json.
build() {
	date +%s >"$1.began"
	job gavel submit --json --image tools:1 --output out src -- /bin/sh -c "echo told-on-the-way; cat in >out; echo $1 >>out" >"$1.json" 2>"$1.err" ||
		fail "build $1: $(tail -n 5 "$1.err") $(jq -c '{verdict, reason}' "$1.json")"
	echo "$1" >>built
}

fined_in() { [[ $(job gavel status "$(jq -r .build "$1.json")") == *"fined: sam,"* ]]; }
built_by_sam() { build "$1" && jq -e '.winner == "sam"' "$1.json"; }
one_more() { await "a build has ended" built $(($(wc -l <built) + 1)); }

# end_load [PART]: ends the load, and checks each build. A full disk may lose what the seller's builds print, as WORKERS.md says.
end_load() {
	touch enough
	drain
	local name
	for name in $(<built); do
		if [[ ${1:-} == disk ]] && jq -e '.winner == "sam"' "$name.json" >/dev/null; then check_result "$name"; else check "$name"; fi
	done
	cat built >>all
}

bazel_builds() {
	echo "$1" >app/in
	(cd app && bazel --nohome_rc --output_user_root="$WORK/bazel" --batch build --remote_executor=grpc://127.0.0.1:7300 \
		--remote_header="authorization=Bearer $token" //:package) &>logs/bazel || fail "Bazel does not build $1: $(tail -n 5 logs/bazel)"
	[[ $(<app/bazel-bin/package.txt) == "tools 1"$'\n'"$1" ]] || fail "Bazel has built $(<app/bazel-bin/package.txt)"
}

# sickness NAME PART BEGIN END: the command BEGIN breaks a part of the seller's machine under load, and END repairs it.
sickness() {
	local name=$1 part=$2 began took build_name fines=0
	load "$name" 1 1000
	one_more
	began=$(date +%s)
	$3
	sleep $((began + 15 - $(date +%s)))
	admin worker list --json | jq -e --arg part "$part" '.. | objects | select(.name? == "sam") | .sick == $part' >/dev/null || fail "$name: after 15 s the farm shows $(sam_is '.*')"
	! curl -fsS http://127.0.0.1:9400/readyz &>logs/readyz || fail "$name: the sick worker is ready"
	took=$SECONDS
	build "$name-later"
	took=$((SECONDS - took))
	! fined_in "$name-later" && jq -e '[.winner, .bids[]?.worker, .validators[]?.worker] | index("sam") == null' "$name-later.json" >/dev/null ||
		fail "$name: the sick worker had a part in a build that was submitted 15 s later"
	end_load "$part"
	for build_name in $(<built); do
		fined_in "$build_name" || continue
		echo "$build_name" >>fined
		((++fines == 1 && $(<"$build_name.began") < began + 10)) || fail "$name: the seller was fined for $build_name, which he did not have yet"
	done
	$4
	await "the seller is back" sam_is idle
	await "the seller builds again" built_by_sam "$name-over"
	say "$name: the seller was fined for $fines of $(wc -l <built) builds, a build 15 s later took $took s without him, and he came back by himself"
}

stop_engine() { stop sam.engine; }
hang_engine() { kill -STOP "${node[sam.engine]}"; }
resume_engine() { kill -CONT "${node[sam.engine]}"; }
fill_disk() { ! cat /dev/zero >sam/filler 2>/dev/null; }

# The old release founds the farm.
mkdir -p src tools/bin tools/etc app sam
mount -t tmpfs -o size=300m,mode=700 none sam
echo kept-in-a-file >src/in
cp "$(command -v busybox)" tools/bin/
ln -s busybox tools/bin/sh
ln -s busybox tools/bin/cat
echo 'tools 1' >tools/etc/release
cp -r "$repository"/testdata/bazel/{WORKSPACE,third_party} app
cat >app/BUILD <<'END'
load(":pack.bzl", "pack")
pack(name = "package", src = "in", exec_properties = {"container-image": "docker://tools:1"})
END
cat >app/pack.bzl <<'END'
def _pack(ctx):
    out = ctx.actions.declare_file("package.txt")
    script = 'cat /etc/release "$1" >"$2"'
    ctx.actions.run(executable = "/bin/sh", arguments = ["-c", script, "sh", ctx.file.src.path, out.path], inputs = [ctx.file.src], outputs = [out])
    return DefaultInfo(files = depset([out]))

pack = rule(_pack, attrs = {"src": attr.label(allow_single_file = True)})
END
engine host
engine sam
start host DOCKER_HOST="unix://$WORK/host.sock" gavel up --dir farm --workers 6 --sandbox docker
await "the old farm is ready" grep -q '^ready' logs/host
on ci gavel keys new ci-key >/dev/null
admin account open ci --key ci-key &>logs/setup
admin account mint ci 5000 &>logs/setup
admin image add tools:1 dir:tools &>logs/setup
invitation=$(admin cluster invite --worker --operator sam 2>logs/setup | grep -o 'gavelinvite[^ ]*')
# The seller must win each auction. His flat price does that under the old rules, and his rate under the new ones.
on sam gavel worker join "$invitation" --name sam --dir sam --price 0.01 &>logs/setup
token=$(job gavel keys token --name laptop --total 500 2>logs/setup | grep -om1 'gaveltoken1_[A-Za-z0-9_-]*')
stop host
nodes=(worker-{1..6} coordinator-{1..3})
for n in "${nodes[@]}"; do run gavel "$n"; done
run_sam
await "the coordinators answer" answer
await "the seller is there" sam_is idle
await "the seller builds" built_by_sam first
bazel_builds before
say "the old release has founded the farm; the seller and Bazel have built"

load upgrade 1 1000
mv bin/new bin/gavel
stop sam.worker
run_sam
for n in worker-{1..6}; do
	one_more
	stop "host.$n"
	run gavel "$n"
done
one_more
# Coordinators at loopback addresses restart together.
stop host.coordinator-{1..3}
for n in coordinator-{1..3}; do run gavel "$n"; done
await "the coordinators answer" answer
admin cluster rules newest --json | jq -e '.rules == .newest' >/dev/null
one_more
end_load
say "ten nodes were upgraded and the rules switched during $(wc -l <built) builds, whose logs, outputs and proofs are right"

sickness engine-stops engine stop_engine "engine sam"
sickness engine-hangs engine hang_engine resume_engine
sickness disk-fills disk fill_disk "rm sam/filler"
[[ -s fined ]] || fail "no sickness has hit a build, so the limit of its costs was not tried"

before=$(stake)
docker --host "unix://$WORK/sam.sock" ps --all --quiet | xargs -r docker --host "unix://$WORK/sam.sock" rm --force >/dev/null
docker --host "unix://$WORK/sam.sock" image prune --all --force | grep -qi deleted || fail "the seller's engine had no image"
built_by_sam image-removed >/dev/null || fail "after his image was removed, the seller did not build"
! fined_in image-removed && (($(stake) >= before)) || fail "a removed image has cost the seller stake"
say "the seller has fetched a removed image again, without a fine"

# rotate NAME FILE: replaces an account's key, as USERS.md says.
rotate() {
	on ci gavel keys new next >/dev/null
	admin keys rotate "$1" next --key "$2" &>logs/rotate
	[[ $1 != sam ]] || stop sam.worker
	mv "$2" "$2.old"
	mv next "$2"
	mv next.pub "$2.pub"
}
sam worker drain sam &>logs/rotate
rotate sam sam/key
run_sam
await "the seller may work again" sam worker drain sam --undo
await "the seller builds with his new key" built_by_sam rotated-seller
rotate ci ci-key
build rotated-customer
for name in first rotated-seller rotated-customer; do check $name; done
bazel_builds after
say "the seller and the customer work with new keys; the old token and the first build's log are still good"

audit "$(wc -l <all)"
admin backup week.tar &>logs/backup
stop sam.worker "${nodes[@]/#/host.}"
on host gavel restore week.tar --farm restored --key farm/keys/admin --reason practice &>logs/restore
recovery=$(grep -oP 'gavel cluster accept \K[0-9a-f]+' logs/restore)
start host.restored DOCKER_HOST="unix://$WORK/host.sock" gavel up --farm restored
await "the admin confirms the keys" on host gavel account admit --confirm --farm restored --key farm/keys/admin
job() { on ci GAVEL_FARM="$WORK/restored" GAVEL_RECOVERY="$recovery" GAVEL_KEY="$WORK/ci-key" "$@"; }
await "the restored farm answers" job gavel status
for name in first disk-fills-later rotated-customer; do check $name; done
say "the backup is restored, with the logs, outputs and proofs of the old release and of the new one"
