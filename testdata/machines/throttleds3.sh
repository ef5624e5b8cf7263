# The habit of journey.sh with BUCKET=1: the farm keeps its blobs in versitygw, behind internal/tools/throttleds3.

# start_bucket: starts both on the machine s3.
start_bucket() {
	shown=("${shown[@]//MB  2s  …/MB  -  …}") # beside a bucket the store is only a cache, and has no lease
	machine s3
	cp "${GAVEL_TOOLS:-$HOME/.cache/gavel-tools}/versitygw" "$(dirname "$gavel")/throttleds3" "$WORK/s3/srv/bin/"
	secret=$(od -An -N16 -tx1 /dev/urandom | tr -d ' ')
	on s3 mkdir -p buckets/builds
	start s3 ROOT_ACCESS_KEY=farm "ROOT_SECRET_KEY=$secret" versitygw --quiet --port 127.0.0.1:7071 posix /srv/buckets
	start s3.requests throttleds3 :7070 http://127.0.0.1:7071
	await "the bucket listens" on s3 bash -c ': </dev/tcp/127.0.0.1/7070 </dev/tcp/127.0.0.1/7071'
}

# with_bucket MACHINE: it has the bucket's keys, and names the bucket when it founds or joins the farm.
with_bucket() {
	in_shell "$1" "export AWS_ACCESS_KEY_ID=farm AWS_SECRET_ACCESS_KEY=$secret"
	in_shell "$1" "gavel() { case \$1\ \$2 in 'cluster init' | 'cluster join') set -- \"\$@\" --store 's3://builds/farm?endpoint=http://${address[s3]}:7070' ;; esac; command gavel \"\$@\"; }"
}

# count_requests: fails unless the builds have cost at most 10 accepted requests each. Probes of the bucket's health follow
# the clock, and listings the sweeps, so neither counts. After the line "burned", a restored coordinator reads the evidence
# of the earlier builds for its index. That has a limit of its own, of 4 requests for each build.
count_requests() {
	local builds probe
	builds=$(cat "$WORK"/*/srv/home/gavel-worker/worker.log | grep -o 'msg=committed build=[0-9a-f]*' | sort -u | wc -l)
	probe=$(echo 'gavel checks that this store works' | sha256sum | cut -c1-64)
	awk -v builds="$builds" -v probe="$probe" '
		{ all[$1]++ }
		$1 != "accepted" { next }
		index($3, probe) || $3 !~ "^/builds/farm/" { routine++; next }
		!all["burned"] { earlier[$3] }
		all["burned"] && $2 == "GET" && $3 in earlier { restore++; next }
		{ counted++ }
		END {
			printf "%d requests: %d were told to slow down, %d wrote a key again too soon, %d were probes and listings, %d read after the restore, and %d builds cost %d, %.1f each\n",
				NR - all["burned"], all["slow"], all["again"], routine, restore, builds, counted, counted / builds
			exit !(all["slow"] > NR / 5 && counted >= builds && counted <= 10 * builds && restore <= 4 * builds)
		}' "$WORK/logs/s3.requests" >"$WORK/why" || fail "$(<"$WORK/why")"
	say "$(<"$WORK/why")"
}
