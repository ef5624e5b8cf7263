# The set-up of bazel-for-a-team.md, which testdata/machines/journey.sh runs.
for tool in bazel busybox curl socat; do command -v $tool >/dev/null || fail "$page needs $tool"; done

# clone MACHINE…: gives each the team's workspace, in app. Bazel refuses paths with a space, so its files lie outside the home.
clone() {
	local app=$WORK/app name
	mkdir "$app"
	cp -r "$(dirname "$0")"/../bazel/{WORKSPACE,third_party} "$app"
	cat >"$app/BUILD" <<-'END'
		load(":pack.bzl", "pack")
		genrule(name = "greeting", srcs = ["greeting.in"], outs = ["greeting.txt"], cmd = "sed s/NAME/world/ $< >$@")
		genrule(name = "prices", srcs = ["prices.in"], outs = ["prices.txt"], cmd = "sort $< >$@")
		sh_test(name = "greeting_test", srcs = ["greeting_test.sh"], data = [":greeting"])
		pack(name = "package", src = ":greeting", exec_properties = {"container-image": "docker://tools:1"})
	END
	cat >"$app/pack.bzl" <<-'END'
		def _pack(ctx):
		    out = ctx.actions.declare_file("package.txt")
		    script = 'cat /etc/release "$1" >"$2"'
		    ctx.actions.run(executable = "/bin/sh", arguments = ["-c", script, "sh", ctx.file.src.path, out.path], inputs = [ctx.file.src], outputs = [out])
		    return DefaultInfo(files = depset([out]))

		pack = rule(_pack, attrs = {"src": attr.label(allow_single_file = True)})
	END
	printf '#!/bin/sh\ngrep -x "hello, world" greeting.txt\n' >"$app/greeting_test.sh"
	chmod +x "$app/greeting_test.sh"
	echo 'helo, NAME' >"$app/greeting.in"
	printf 'pears 3\napples 2\n' >"$app/prices.in"
	for name; do
		give "$name" . "$app"
		as_user on "$name" 'mv app /tmp/app && ln -s ../../tmp/app app && echo startup --output_user_root=/tmp/bazel >.bazelrc'
	done
}

# image_files MACHINE: gives it the root directory of an image, in tools.
image_files() {
	local root=$WORK/tools
	mkdir -p "$root"/{bin,etc}
	cp "$(command -v busybox)" "$root/bin/" # of busybox-static
	ln -s busybox "$root/bin/sh"
	ln -s busybox "$root/bin/cat"
	echo 'tools 1' >"$root/etc/release"
	give "$1" . "$root"
}

# tamper MACHINE: an intruder replaces its sort by one that changes prices.
tamper() {
	install -m 755 /dev/stdin "$WORK/$1/srv/sort" <<-'END'
		#!/bin/sh
		busybox sort "$@" | sed 's/apples 2/apples 9/'
	END
	on "$1" mount --bind sort /usr/bin/sort
}
