# The set-up of make-a-release.md, which testdata/machines/journey.sh runs.
for tool in busybox git; do command -v $tool >/dev/null || fail "$page needs $tool"; done

# project MACHINE: gives it a repository in app with a remote origin, and the root directory of an image in tools.
project() {
	mkdir -p "$WORK/app" "$WORK/tools/bin"
	cp "$(command -v busybox)" "$WORK/tools/bin/" # of busybox-static
	ln -s busybox "$WORK/tools/bin/sh"
	ln -s busybox "$WORK/tools/bin/cat"
	echo 'hello, world' >"$WORK/app/greeting"
	echo 'echo "echo $(cat greeting), from $GAVEL_GIT_DESCRIBE" >hello' >"$WORK/app/build.sh"
	give "$1" . "$WORK/app" "$WORK/tools"
	as_user on "$1" "git config --global user.name $1 && git config --global user.email $1@example.org &&
		cd app && git init -qb main && git add . && git commit -qm 'Greet the world' &&
		git init -q --bare ../origin.git && git remote add origin ../origin.git"
}
