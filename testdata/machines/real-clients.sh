#!/usr/bin/env bash
# real-clients.sh GAVEL ROOT: Bazel, Siso, recc and Justbuild each build a C program in an image of one farm, fail to
# compile another, and have the first proved. ROOT is the folder of internal/tools/scripts/clients-root.
# CLIENTS='recc siso' runs only those. Exit status 0 says that all went right.
. "$(dirname "$0")/lib.sh"
mount --bind -o ro "${2:?usage: $0 GAVEL ROOT}" /mnt
image=docker://gcc:1 proxy=127.0.0.1:8980

admin() { on c1 GAVEL_FARM=farm gavel "$@"; }
present() { admin worker list --json | jq -e 'map(select(.state == "idle")) | length == 3'; }
nobody=(setpriv --reuid 65534 --regid 65534 --clear-groups)
# job COMMAND…: runs it as an ordinary user with the key, in the client's project.
job() { on ci "GAVEL_FARM=$farm" "GAVEL_KEY=$key" "${nobody[@]}" env -C "home/$client" "$@"; }
# inside COMMAND…: runs it as that user in ROOT, without the key.
inside() { on ci USER=nobody chroot /mnt "${nobody[@]}" timeout 5m env -C "/srv/home/$client" "$@" </dev/null; }
# write FILE: makes a file of the client's project from standard input.
write() { job sh -ec 'mkdir -p "$(dirname "$1")"; cat >"$1"' sh "$1"; }

# Each client has three functions. CLIENT_setup writes its files, CLIENT_version prints its version, and
# CLIENT_build NAME makes the program out/NAME of NAME.c.

bazel_setup() {
	local name
	for name in rules_{cc,java,python,proto,license}:rules bazel_{skylib,features}:tools; do
		echo "local_repository(name = '${name%:*}', path = '/usr/share/bazel/${name#*:}/$(sed 's/.*_//; s/:.*//' <<<"$name")')"
	done | write WORKSPACE
	write BUILD <<<'[cc_binary(name = n, srcs = [n + ".c"]) for n in ["hello", "broken"]]'
	write .bazelrc <<-END
		common --noenable_bzlmod --repository_disable_download
		build --remote_executor=grpc://$proxy --remote_default_exec_properties=container-image=$image
	END
	job ln -s bazel-bin out
}
bazel_version() { inside bazel --version; }
bazel_build() { inside bazel build "//:$1"; }

siso_setup() {
	write out/build.ninja <<-'END'
		rule cc
		  command = /usr/bin/gcc -c $in -o $out
		rule link
		  command = /usr/bin/gcc $in -o $out
		build hello.o: cc ../hello.c
		build hello: link hello.o
		build broken.o: cc ../broken.c
		build broken: link broken.o
	END
	write build/config/siso/main.star <<-END
		load("@builtin//encoding.star", "json")
		load("@builtin//struct.star", "module")

		def init(ctx):
		    rules = [{"name": name, "action": name, "remote": True} for name in ["cc", "link"]]
		    steps = {"platforms": {"default": {"container-image": "$image"}}, "rules": rules}
		    return module("config", step_config = json.encode(steps), filegroups = {}, handlers = {})
	END
}
siso_version() { inside siso version | sed -n 1p; }
siso_build() { inside siso ninja -C out -reapi_address $proxy -reapi_insecure -reapi_instance main -strict_remote "$1"; }

recc_setup() {
	job gavel keys token --name recc 2>"$WORK/logs/token" | write token
	job gavel bazelrc --certificate farm.crt &>"$WORK/logs/certificate"
	write recc/recc.conf <<-END
		server=https://$farm
		server_cert=farm.crt
		access_token_path=token
		project_root=/srv/home/recc
		link=1
		remote_platform_container-image=$image
		link_remote_platform_container-image=$image
	END
	job mkdir out
}
recc_version() { inside recc --version; }
recc_build() { inside recc /usr/bin/gcc -c "$1.c" -o "$1.o" && inside recc /usr/bin/gcc "$1.o" -o "out/$1"; }

justbuild_setup() {
	write ROOT </dev/null
	jq -n 'def step($in; $out; $flag): {($out): {type: "generic", deps: [$in], outs: [$out], env: {type: "singleton_map", key: "PATH", value: "/usr/bin"}, cmds: ["gcc \($flag) \($in) -o \($out)"]}};
		["hello", "broken"] | map(step(. + ".c"; . + ".o"; "-c"), step(. + ".o"; .; "")) | add' | write TARGETS
}
justbuild_version() { inside justbuild version | jq -r '.version | join(".")'; }
justbuild_build() { inside justbuild install --plain-log --compatible -r $proxy --remote-execution-property container-image:$image -o out "$1"; }

clients=${CLIENTS:-bazel siso recc justbuild}
for client in $clients; do
	declare -F "${client}_build" >/dev/null || fail "there is no client $client: want bazel, siso, recc or justbuild"
done

for name in c1 w1 w2 w3 ci; do machine $name; done
farm=${address[c1]}:7300
on c1 gavel cluster init --dir farm --private --listen "$farm" &>"$WORK/logs/init"
start c1 gavel coordinator --config farm/coordinator.json
admin cluster status --wait &>"$WORK/logs/status"
cluster=$(awk '$1 == "cluster" { print $2 }' "$WORK/logs/status")
key=$(admin keys export farm/keys/requester 2>/dev/null)
for name in w1 w2 w3; do
	on $name $(admin cluster invite --worker --operator team 2>/dev/null) --dir worker --name $name &>"$WORK/logs/join"
	start $name gavel worker --config worker/worker.json
done

# The image has ROOT's C compiler, and one header that no machine has.
tools=$WORK/c1/srv/tools
mkdir -p "$tools"/usr/{bin,lib,lib64,include}
ln -s usr/{bin,lib,lib64} "$tools"
chroot /mnt bash -ec 'programs=$(echo /usr/bin/{sh,env,gcc,as,ld} /usr/libexec/gcc/*/*/{cc1,collect2,liblto_plugin.so})
	libraries=$(ldd $programs | grep -o "/[^ ]* (" | tr -d " (" | sed s,^/lib,/usr/lib, | sort -u)
	tar -ch $programs $libraries /usr/lib/gcc/*/*/{crt*.o,libgcc*,libatomic*,libstdc++.so} /usr/lib/*/{*crt?.o,libc.so,libc_nonshared.a,libm.so*,libmvec.so.1,libgcc_s.so.1,ld-linux*}' \
	2>"$WORK/logs/tools" | tar -x -C "$tools"
echo '#define WHERE "in the image"' >"$tools/usr/include/where.h"
digest=$(admin image add --json "${image#*//}" dir:tools 2>"$WORK/logs/image" | jq -er .digest)

on ci sh -ec 'chown 65534 home; for dir in proc dev srv tmp; do mount --rbind /$dir /mnt/$dir; done'
start ci.proxy "GAVEL_FARM=$farm" "GAVEL_KEY=$key" "${nobody[@]}" gavel proxy
await "three workers are there" present
await "the proxy listens" on ci bash -c ": </dev/tcp/${proxy/://}"
say "a farm has three workers and the image $digest"

for client in $clients; do
	log=$WORK/logs/$client
	on ci "${nobody[@]}" mkdir "home/$client"
	write hello.c <<-END
		#if __has_include(<where.h>)
		#include <where.h>
		#else
		#define WHERE "elsewhere"
		#endif
		int puts(const char *);
		int main(void) { puts("$client compiled this " WHERE); }
	END
	write broken.c <<-END
		#if __has_include(<where.h>) // so that the error can only be the farm's
		int broken = unknown_to_$client;
		#endif
		int main(void) {}
	END
	"${client}_setup"
	version=$("${client}_version" 2>&1)
	say "$client: $version"

	"${client}_build" hello &>"$log" || fail "$client does not build"
	printed=$(inside out/hello)
	[[ $printed == "$client compiled this in the image" ]] || fail "the program of $client prints: $printed"
	say "$client: the program prints: $printed"

	status=0
	"${client}_build" broken &>"$log" || status=$?
	((status != 0)) || fail "$client succeeds with a broken program"
	error=$(grep -om 1 "broken.c:2:.*error: .*unknown_to_$client.* undeclared" "$log") || fail "$client does not show the compiler's error"
	say "$client: exit status $status, and $error"

	job gavel prove out/hello -o hello.proof &>"$WORK/logs/prove"
	inside gavel verify out/hello --proof hello.proof --cluster "$cluster" --json >"$WORK/logs/verify"
	jq -e --arg image "$digest" '.images == [$image] and (.steps | length) == 2 and .weakest.confirmations == 2 and any(.sources[]; .path == "hello.c")' \
		"$WORK/logs/verify" >/dev/null || fail "the proof of $client lacks a step, the source or the image: $(<"$WORK/logs/verify")"
	say "$client: verified offline: $(jq -r '[.steps[] | "\(.worker) made \(.outputs[-1])"] | join(", ")' "$WORK/logs/verify"), in the image, and two others agree"
done
say "all went right for $clients"
