# The set-up of the-second-week.md, which testdata/machines/journey.sh runs.
for tool in bazel busybox curl flock haproxy openssl pgrep socat ss; do command -v $tool >/dev/null || fail "$page needs $tool"; done

# hand_out FIRST MACHINE…: gives the other coordinators the certificate, and the first one the manual's haproxy.cfg.
hand_out() {
	local name
	for name in "${@:2}"; do copy "$1:farm.crt" "$1:farm.key" "$name:."; done
	copy "$1:farm.crt" ann:.
	give "$1" . "$(dirname "$page")/../examples/haproxy.cfg"
}

# clone MACHINE…: gives each the team's workspace, in app. Bazel refuses paths with a space, so its files lie outside the home.
clone() {
	local app=$WORK/app name
	mkdir "$app"
	cp -r "$(dirname "$0")"/../bazel/{WORKSPACE,third_party} "$app"
	cat >"$app/BUILD" <<-'END'
		genrule(name = "prices", srcs = ["prices.in"], outs = ["prices.txt"], cmd = "sort $< >$@")
		genrule(name = "package", srcs = [":prices"], outs = ["package.txt"], cmd = "(echo Prices; cat $<) >$@")
		genrule(name = "broken", outs = ["broken.txt"], cmd = "echo the price of plums is missing | tr a-z A-Z; false")
		[genrule(name = n, srcs = [n + ".in"], outs = [n + ".txt"], cmd = "sort $< >$@") for n in ["report", "notes"]]
		sh_test(name = "prices_test", srcs = ["prices_test.sh"], data = [":prices"])
		sh_test(name = "coin_test", srcs = ["coin_test.sh"])
	END
	printf '#!/bin/sh\ngrep -x "apples 2" prices.txt\n' >"$app/prices_test.sh"
	printf '#!/bin/sh\nshuf -n 1 -e heads tails | grep heads\n' >"$app/coin_test.sh"
	chmod +x "$app"/*.sh
	printf 'pears 3\napples 2\n' >"$app/prices.in"
	for name in report notes; do echo $name >"$app/$name.in"; done
	for name; do
		give "$name" . "$app"
		as_user on "$name" 'mv app /tmp/app && ln -s ../../tmp/app app && echo startup --output_user_root=/tmp/bazel >.bazelrc'
	done
}

# tamper MACHINE…: replaces their sort and shuf, so that nothing depends on which worker the farm chooses.
# A sandbox sees the workers' /usr. There all workers share a pipe, in place of tsort, and a lock on sort.
# No file changes later, because the workers would notice new tools and end their cached results.
tamper() {
	local name
	mkfifo -m 644 "$WORK/next"
	install -m 755 /dev/stdin "$WORK/sort" <<-'END'
		#!/bin/sh
		case $1 in *.in) ;; *) exec busybox sort "$@" ;; esac # Bazel's own scripts sort too
		dd if=/usr/bin/tsort iflag=nonblock count=1 2>/dev/null | grep . || flock -s /usr/bin/sort busybox sort "$@"
	END
	install -m 755 /dev/stdin "$WORK/shuf" <<-'END'
		#!/bin/sh
		dd if=/usr/bin/tsort iflag=nonblock bs=6 count=1 2>/dev/null | grep . || echo heads
	END
	exec 8<>"$WORK/next" 9<"$WORK/sort"
	for name; do
		ln "$WORK"/{next,sort,shuf} "$WORK/$name/srv/"
		on "$name" sh -ec 'mount --bind next /usr/bin/tsort; mount --bind sort /usr/bin/sort; mount --bind shuf /usr/bin/shuf'
	done
}

# slow_down: an honest sort waits until speed_up.
slow_down() { flock 9; }

speed_up() { flock -u 9; }

# sorting NAME: waits until a worker sorts NAME.in.
sorting() { await "a worker sorts $1.in" pgrep -f "^flock .* $1.in"; }

# toss SIDE…: the next runs of coin_test get these sides, and all later ones heads.
toss() { printf '%s\n' "$@" >&8; }

# forge FRUIT PRICE…: the next sort prints these prices. That is the builder's, because validators begin after it.
# They are slow until Bazel has ended: the farm would refuse to build on an answer that is already refuted.
forge() {
	printf '%s %s\n' "$@" >&8
	slow_down
	{
		await "gavel asks for Bazel's graph" on ci sh -c 'ls /tmp/gavel-bazel-*/query'
		speed_up
	} &
}

# crash: kills the proxy, and the coordinator to which haproxy has connected the job.
crash() {
	local name serving
	serving=$(on farm ss -Htnp state established dport = :7300 | awk '/"haproxy"/ { print $4; exit }')
	[[ $serving ]] || fail "haproxy has no connection"
	for name in "${!node[@]}"; do
		case ${commands[${name#*.}]}@${address[${name%.*}]}:7300 in
		"gavel proxy"* | "gavel coordinator"*@"${serving/127.0.0.1/${address[farm]}}") kill -KILL "${node[$name]}" && stop "$name" ;;
		esac
	done
}
