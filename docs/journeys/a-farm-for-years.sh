# The set-up of a-farm-for-years.md, which testdata/machines/journey.sh runs.
for tool in busybox git pkill; do command -v $tool >/dev/null || fail "$page needs $tool"; done

# projects MACHINE: gives it a repository in app, the root directory of an image in tools, and daily.sh, which makes so many builds of 10 MB of new files.
projects() {
	mkdir -p "$WORK/app" "$WORK/tools/bin"
	cp "$(command -v busybox)" "$WORK/tools/bin/sh" # of busybox-static
	ln -s sh "$WORK/tools/bin/seq"
	echo 'seq 100000 >app' >"$WORK/app/build.sh"
	cat >"$WORK/daily.sh" <<-'END'
		set -e
		mkdir -p daily
		for _ in $(seq "$1"); do
			head -c 10000000 /dev/urandom >daily/in
			gavel submit -q --output out daily -- sh -c 'cksum <in >out'
		done
		echo "builds that passed: $1"
	END
	give "$1" . "$WORK/app" "$WORK/tools" "$WORK/daily.sh"
	as_user on "$1" "git config --global user.name $1 && git config --global user.email $1@example.org &&
		git -C app init -qb main && git -C app add . && git -C app commit -qm 'Count to 100,000'"
}

# nodes_of MACHINE: prints the names of the commands that it runs in the background.
nodes_of() { printf '%s\n' "${!node[@]}" | grep "^$1\."; }

# rot MACHINE: stops its coordinator, and flips a bit in the manifest of its store's engine.
rot() {
	stop $(nodes_of "$1")
	local manifest at byte
	manifest=$(find "$WORK/$1/srv/home/farm" -path '*/store/engine/MANIFEST-*' | sort | tail -n 1)
	at=$(($(stat -c %s "$manifest") / 5))
	byte=$(od -An -tu1 -j "$at" -N 1 "$manifest")
	printf "\\$(printf %o $((byte ^ 1)))" | dd of="$manifest" bs=1 seek="$at" conv=notrunc status=none
}

# burn MACHINE…: kills their coordinators, and deletes their directories.
burn() {
	local name
	for name; do pkill -KILL -u "${uid[$name]}"; done
	for name; do
		stop $(nodes_of "$name")
		rm -r "$WORK/$name/srv/home/farm"
	done
	[[ -z ${BUCKET:-} ]] || echo burned >>"$WORK/logs/s3.requests"
}
