# The set-up of buy-builds-for-your-ci.md, which testdata/machines/journey.sh runs.

# project MACHINE…: each machine gets a clone of the repository shop.
project() {
	local name
	mkdir "$WORK/shop"
	cat >"$WORK/shop/gavel.toml" <<-'END'
		[jobs.build]
		command = "sleep 4; cp shop.txt app"
		outputs = ["app"]

		[jobs.test]
		needs = ["build"]
		command = "grep -q open app"
	END
	echo open >"$WORK/shop/shop.txt"
	echo app >"$WORK/shop/.gitignore"
	git -C "$WORK/shop" init -qb main
	git -C "$WORK/shop" add .
	git -C "$WORK/shop" -c user.name=kim -c user.email=kim@example.org commit -qm "Open the shop"
	for name; do give "$name" . "$WORK/shop"; done
}

# kill_job MACHINE: kills the command that runs there in the background.
kill_job() {
	local name
	for name in "${!node[@]}"; do
		[[ $name == "$1".* ]] || continue
		kill -KILL "${node[$name]}"
		stop "$name" 2>/dev/null # Bash reports the kill
	done
}

# build_begun MACHINE: a worker has begun the machine's build $BUILD, as it has after a few seconds of a real job.
build_begun() { await "a worker has begun the build" as_user on "$1" 'gavel status $BUILD --json | jq -e ".state == \"running\""'; }
