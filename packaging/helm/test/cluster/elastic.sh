#!/usr/bin/env bash
# elastic.sh GAVEL OLD COMMIT: types the part of ELASTIC.md about Kubernetes, and Helm's notes, in a real cluster. OLD is the
# program of the release COMMIT, whose chart is upgraded. KEEP=DIR keeps the logs. It needs root.
here=$(realpath "$(dirname "$0")")
root=$(realpath "$here/../../../..")
. "$here/cluster.sh"
page=$root/docs/guides/operating/ELASTIC.md

# gavel_image PROGRAM TAG: makes the image as make dist does.
gavel_image() {
	install -D "$1" "$WORK/$2/usr/bin/gavel"
	SOURCE_DATE_EPOCH=0 sh "$root/packaging/image" "$WORK/$2" "$2" "$(go env GOARCH)" "$WORK/$2/layout"
	tar -c -C "$WORK/$2/layout" . >"$WORK/images/$2.tar"
}

if [[ $$ != 1 ]]; then
	(($# == 3)) || fail "usage: $0 GAVEL OLD COMMIT"
	TOOLS=${GAVEL_TOOLS:-$HOME/.cache/gavel-tools}
	[[ -x $TOOLS/versitygw ]] || fail "$0 needs sh .ci/tools"
	WORK=$(mktemp -d -p /tmp)
	trap clean_up EXIT
	mkdir -p "$WORK"/{images,logs,home/released,home/tools/bin,tmp}
	gavel_image "$1" new
	gavel_image "$2" old
	git -C "$root" archive "$3" packaging/helm/gavel | tar -x -C "$WORK/home/released"
	isolate "$@"
fi

# typed HEADING: prints the commands below a heading of the page, with this test's words for its placeholders.
typed() {
	echo "$1" >>"$WORK/typed"
	awk -v heading="$1" '/^#+ / && !block { sub(/^#+ /, ""); wanted = $0 == heading } /^```/ { block = !block; next } block && wanted' "$page" |
		sed "s/\bIMAGE\b/gavel:new/; s/\bHOST\b/$outside/g; s/\bNODE\b/${node:-}/"
}

# laptop: runs the commands of standard input outside the cluster, in a shell that keeps its variables from call to call.
laptop() {
	local commands
	commands=$(cat)
	[[ $commands ]] || fail "there are no commands to type"
	ip netns exec laptop bash -eo pipefail -c "cd; . ./shell; $commands
		declare -p GAVEL_FARM GAVEL_KEY >shell 2>/dev/null || true" </dev/null
}

# quietly COMMAND…: leaves what the command prints in $WORK/printed, and shows it only after a failure.
quietly() { "$@" >"$WORK/printed" 2>&1 || fail "$1 has failed: $(<"$WORK/printed")"; }

# follow HEADING: types that block of the page.
follow() {
	say "$1"
	typed "$1" | quietly laptop
}

admin() { kubectl exec deploy/gavel-admin -- gavel "$@"; }
invitation() { kubectl get secret gavel-invitations -o 'jsonpath={.data.worker}' | base64 -d; }
has_invitation() { [[ $(invitation) ]]; }
logged() { kubectl logs "$1" --all-containers --ignore-errors | grep -e "$2"; }

# says TEXT COMMAND…: wants the text in what the command prints, whatever its status. It leaves that in $WORK/said.
says() {
	"${@:2}" >"$WORK/said" 2>&1 || true
	grep -qF -e "$1" "$WORK/said" || { cat "$WORK/said"; false; }
}

# obey FROM TO: types the indented lines of $WORK/said, from the line that matches FROM to the one that matches TO.
obey() { sed -n "/$1/,/$2/s/^  //p" "$WORK/said" | sed 's/\bBACKUP\b/monday.tar/; s/\bOPERATOR\b/acme/' | quietly laptop; }

install_chart() { typed "Install on Kubernetes" | sed -n "/^helm/{${1:-};p}" | laptop; }
upgrade_chart() { laptop <<<"helm upgrade gavel packaging/helm/gavel --reset-then-reuse-values $*"; }

lose_all_volumes() {
	helm uninstall gavel --wait --cascade foreground >/dev/null
	kubectl delete pvc --all >/dev/null
}

# lose_volumes NUMBER…: the coordinators get empty volumes, while the release stays.
lose_volumes() {
	kubectl delete pvc "${@/#/data-gavel-coordinator-}" --wait=false >/dev/null
	kubectl delete pod "${@/#/gavel-coordinator-}" >/dev/null
}

# refuses INVITATION: wants that a worker cannot join with it.
refuses() {
	says 'was revoked' kubectl exec deploy/gavel-worker -- gavel worker join "${1##* }" --dir "/data/refused-$RANDOM"
}

# members COUNT: waits until no change of the coordinators is under way, and counts them.
members() {
	admin cluster status --wait >"$WORK/status"
	[[ $(grep -Ec '^gavel-coordinator-[0-9] .*(leader|follower)' "$WORK/status") == "$1" ]] || { cat "$WORK/status"; false; }
}

# The page says what can fail until then. A pod counts as available ten seconds after it is ready.
ten_seconds_after_a_rollout() { kubectl wait statefulset/gavel-coordinator --for='jsonpath={.status.availableReplicas}=3' >/dev/null; }

# build WORD: runs a new build from outside, and checks its output.
build() {
	laptop <<-END
		id=\$(gavel submit --detach --image tools --output out hello -- sh -c 'cat in >out; echo $1 >>out')
		gavel wait \$id
		gavel download \$id -o built-$1
		[[ \$(cat built-$1/out) == hello?$1 ]]
	END
}

# keep_building: builds until the file stop appears. A failed build ends it, and leaves the file failed.
keep_building() {
	local count=0
	until [[ -e $WORK/stop ]]; do
		build "$1-$((++count))" || { touch "$WORK/failed"; return; }
		echo "$1-$count" >>"$WORK/built"
		sleep 2 # the cluster needs most of two processors
	done
}
start_building() {
	rm -f "$WORK/stop"
	: >"$WORK/built"
	start builds keep_building "$1"
	builder=$!
}
built() { wc -l <"$WORK/built"; }
has_built() { [[ -e $WORK/failed ]] || (($(built) >= $1)); }

# builds_go_on: waits for two more builds, of which one began after this call.
builds_go_on() {
	await "builds go on" has_built $(($(built) + 2))
	[[ ! -e $WORK/failed ]] || fail "a build has failed: $(tail -n 20 "$WORK/logs/builds")"
}
stop_building() {
	builds_go_on
	touch "$WORK/stop"
	wait $builder
	[[ ! -e $WORK/failed ]] || fail "a build has failed: $(tail -n 20 "$WORK/logs/builds")"
	say "$(built) builds, and none has failed"
}

# This farm has prices. It serves the next two steps too.
correct_a_typo() {
	say "A mistyped image is corrected"
	typed "Install on Kubernetes" | sed 's|gavel:new --atomic|localhost/gavle:new|' | quietly laptop
	kubectl wait pod/gavel-coordinator-0 --for=create --timeout=5m >/dev/null
	kubectl wait pod/gavel-coordinator-0 --for='jsonpath={.status.initContainerStatuses[0].state.waiting.reason}=ImagePullBackOff' --timeout=5m >/dev/null
	says 'THE FARM CANNOT BUILD YET' upgrade_chart --set image=gavel:new,private=false --wait
	await "the farm has three coordinators" members 3
	obey 'CANNOT BUILD YET' 'cluster invite'
}

read_what_the_farm_lacks() {
	say "The notes and the status say what the farm lacks"
	await "the notes follow the farm" says 'founded with prices' upgrade_chart --set private=true --dry-run=server
	grep -q '^pool default cannot build' "$WORK/said" || fail "the notes lack the farm's word: $(sed -n '/^NOTES:/,$p' "$WORK/said")"
	kubectl label --overwrite namespace farm pod-security.kubernetes.io/enforce=baseline >/dev/null 2>&1
	kubectl delete pod -l app.kubernetes.io/component=worker >/dev/null
	says 'THE FARM CANNOT BUILD: the namespace' upgrade_chart --set autoscaler.kind=hpa
	cp "$WORK/said" "$WORK/notes"
	await "the status names the refusal" says 'violates PodSecurity' admin cluster status
	cp "$WORK/notes" "$WORK/said"
	obey 'THE FARM CANNOT BUILD:' 'rollout restart'
	kubectl rollout status deploy/gavel-worker --timeout=5m >/dev/null
	await "the status has no fault" admin cluster status --check
}

begin_anew() {
	say "All volumes are lost, and the admin begins anew"
	local key
	key=$(kubectl get secret gavel-keys -o 'jsonpath={.data.admin\.key}')
	lose_all_volumes
	says 'this farm is lost' install_chart
	obey 'To begin anew' 'delete secret'
	grep -qF "$key" home/lost-keys-*.yaml || fail "the lost farm's key is not saved"
}

install_and_build() {
	say "Install on Kubernetes"
	install_chart >"$WORK/notes"
	say "Helm's notes"
	sed -n '/^NOTES:/,$s/^  //p' "$WORK/notes" | sed 's/\bTOOLS\b/dir:tools/' | quietly laptop
	quietly build first
	quietly kubectl exec deploy/gavel-worker -- gavel doctor
	! grep ^problem "$WORK/printed" | grep -v 'no shell runs in a build without an image' || fail "gavel doctor finds more than that the image has no tools"
	! kubectl auth can-i get secret/gavel-keys --as system:serviceaccount:farm:default >/dev/null || fail "workers may read the keys"
}

# Each request is a new connection, which kube-proxy gives to any coordinator.
log_in_from_outside() {
	follow "Reach it from outside"
	grep -q "^https://$outside:30501/login?link=" "$WORK/printed" || fail "the link lacks the public address: $(<"$WORK/printed")"
	ten_seconds_after_a_rollout
	quietly laptop <<-END
		gavel bazelrc
		[[ \$(curl -sS --cacert gavel-farm.crt -o /dev/null -w '%{http_code}' https://$outside:30501/) == 401 ]]
		for _ in {1..6}; do
			curl -fsS --cacert gavel-farm.crt -c cookies -X POST "\$(gavel login --web)"
			for _ in {1..6}; do curl -fsS --cacert gavel-farm.crt -b cookies -o /dev/null https://$outside:30501/; done
		done
	END
	say "the certificates name the public address, and 6 of 6 logins worked for 6 requests each"
}

drain_a_node() {
	kubectl uncordon node4 >/dev/null
	node=$(kubectl get pod gavel-coordinator-0 -o 'jsonpath={.spec.nodeName}')
	follow "Drain a node"
	builds_go_on
	kubectl uncordon "$node" >/dev/null
	kubectl rollout status statefulset/gavel-coordinator >/dev/null
}

lose_the_first_volume() {
	follow "Replace a lost volume"
	await "the farm has three coordinators again" members 3
	! logged gavel-coordinator-0 'has founded' || fail "the first coordinator has founded a second farm"
	builds_go_on
}

# More workers need an invitation with more places. That is a renewal, which must end the invitation before it.
revoke_the_invitation() {
	say "A revoked invitation is not renewed"
	[[ $(invitation) != "$first_invitation" ]] || fail "the invitation was not renewed for the fourth worker"
	refuses "$first_invitation"
	local revoked
	revoked=$(invitation)
	admin cluster invite --revoke "$(admin cluster invite --list --json | jq -r '.[] | select(.reusable) | .id')" 2>/dev/null
	refuses "$revoked"
	await "the renewal is refused" logged deploy/gavel-admin 'is not renewed'
	[[ $(invitation) == "$revoked" ]] || fail "a revoked invitation was replaced"
	kubectl delete secret gavel-invitations >/dev/null
	await "there is a new invitation" has_invitation
}

# A new pod must know the invitation that it replaces too.
replace_the_invitation() {
	say "A replaced invitation is refused"
	local replaced
	replaced=$(invitation)
	await "the farm has one reusable invitation" one_invitation
	kubectl delete secret gavel-invitations >/dev/null
	kubectl delete pod -l app.kubernetes.io/component=admin >/dev/null
	await "there is a new invitation" has_invitation
	await "the farm has one reusable invitation" one_invitation
	refuses "$replaced"
}

one_invitation() { [[ $(admin cluster invite --list --json | jq 'map(select(.reusable)) | length') == 1 ]]; }

# back_up: remembers a build and the invitation that the backup has.
back_up() {
	backed_up_build=$(laptop <<<'gavel submit --detach --image tools --output out hello -- cp in out 2>/dev/null')
	quietly laptop <<<"gavel wait $backed_up_build"
	backed_up_invitation=$(invitation)
	follow "Back up"
}

# check_restored WORD: follows a restore, whose output is in $WORK/printed.
check_restored() {
	local recovery
	recovery=$(grep -o 'cluster accept [0-9a-f]\{64\}' "$WORK/printed" | sed -n 1p)
	await "the restored farm has three coordinators" members 3
	quietly laptop <<-END
		gavel $recovery
		$(typed "Reach it from outside" | sed '/^gavel login/d')
		gavel download $backed_up_build -o restored-$1
		cmp hello/in restored-$1/out
	END
	quietly build "$1"
	quietly laptop <<<'gavel audit'
	quietly kubectl exec deploy/gavel-worker -- gavel $recovery
	refuses "$backed_up_invitation"
	one_invitation || fail "the restored farm has a further invitation: $(admin cluster invite --list)"
	say "the restored farm has the earlier build, builds, and refuses the backup's invitation"
}

restore_in_place() {
	back_up
	say "The majority is lost, and then all volumes under the running release"
	lose_volumes 1 2
	await "the status names the lost majority" says 'gavel-coordinator-2 has an empty volume' admin cluster status
	grep -q 'no majority: 1 of 3' "$WORK/said" || fail "$(<"$WORK/said")"
	await "an empty pod names the lost majority" logged gavel-coordinator-1 'no majority: 1 of 3'
	says 'lost its majority' laptop <<<'gavel cluster status'
	lose_volumes 0
	await "the first pod says that the farm is lost" logged gavel-coordinator-0 'this farm is lost'
	says 'this farm is lost' admin cluster status
	obey 'To restore it' 'To begin anew'
	check_restored in-place
}

install_again_and_restore() {
	back_up
	say "All volumes are lost, and the chart is installed again"
	lose_all_volumes
	says 'add --set restore=true' install_chart
	says 'The farm is not restored yet' install_chart 's/--atomic/--set restore=true/'
	obey 'not restored yet' 'Give users'
	check_restored again
}

restore_in_a_new_cluster() {
	back_up
	kubectl delete secret gavel-keys >/dev/null
	follow "Restore"
	check_restored elsewhere
	helm uninstall gavel --wait --cascade foreground >/dev/null
}

# install_released: follows the manual of the release, with a bucket.
install_released() {
	local secret
	secret=$(openssl rand -hex 16)
	mkdir -p bucket/builds
	start bucket env ROOT_ACCESS_KEY=farm ROOT_SECRET_KEY="$secret" AWS_EC2_METADATA_DISABLED=true "$TOOLS/versitygw" --quiet --port $gateway:7070 posix "$WORK/bucket"
	kubectl create namespace released
	kubectl config set-context --current --namespace released
	kubectl create secret generic s3 --from-literal AWS_ACCESS_KEY_ID=farm --from-literal AWS_SECRET_ACCESS_KEY="$secret"
	helm install gavel home/released/packaging/helm/gavel --set image=gavel:old,store.secret=s3,store.retain=90d \
		--set "store.url=s3://builds/farm?endpoint=http://$gateway:7070&region=us-east-1" --wait
	kubectl create service nodeport outside --tcp 7300 --node-port 30300 --dry-run=client -o json |
		jq '.spec.selector = {"app.kubernetes.io/component": "coordinator"}' | kubectl create -f -
	kubectl rollout status statefulset/gavel-coordinator
	kubectl rollout status deployment/gavel-worker
}

upgrade_the_release() {
	say "The released chart is installed"
	install_released >"$WORK/logs/released"
	quietly laptop <<-END
		export GAVEL_KEY=$(kubectl get secret gavel-keys -o 'jsonpath={.data.requester\.key}' | base64 -d)
		gavel image add tools dir:tools
	END
	local before invited replaced
	replaced=$(invitation)
	kubectl delete secret gavel-invitations >/dev/null # the released chart leaves its invitation valid
	await "there is a new invitation" has_invitation
	invited=$(invitation)
	before=$(laptop <<<'gavel submit --detach --image tools --output out hello -- cp in out 2>/dev/null')
	start_building upgrade
	builds_go_on
	follow "Upgrade"
	await "the upgraded farm has three coordinators" members 3
	ten_seconds_after_a_rollout
	quietly admin cluster rules newest
	stop_building
	quietly laptop <<<"gavel download $before -o kept && cmp hello/in kept/out"
	[[ $(kubectl get pods -o 'jsonpath={.items[*].spec.containers[*].image}' | tr ' ' '\n' | sort -u) == gavel:new ]] || fail "a pod has the old image"
	[[ $(kubectl get pod gavel-coordinator-0 -o json) == *--retain=90d* ]] || fail "a value is lost"
	[[ $(invitation) == "$invited" ]] || fail "the workers' invitation was replaced before its time"
	await "the invitation that the released chart has replaced is refused" refuses "$replaced"
}

show_pods() {
	local status=$? pod
	((status != 0)) || return 0
	kubectl get pods -o wide >&2 || true
	for pod in $(kubectl get pods -o name); do
		kubectl logs "$pod" --all-containers --ignore-errors --prefix >"$WORK/logs/${pod#*/}" 2>&1 || true
		tail -n 3 "$WORK/logs/${pod#*/}" | cut -c1-300 >&2
	done
	exit $status
}

start_cluster
trap 'echo "FAIL: ${BASH_SOURCE[0]}:$LINENO: $BASH_COMMAND" >&2' ERR
trap show_pods EXIT
say "four nodes are ready, and one is cordoned"
kubectl cordon node4 >/dev/null
PATH=$WORK/new/usr/bin:$PATH
ln -s "$root/packaging" home/packaging
touch home/shell
cp "$(command -v busybox)" home/tools/bin
for program in sh cp cat; do ln -s busybox home/tools/bin/$program; done

correct_a_typo
read_what_the_farm_lacks
begin_anew
install_and_build
first_invitation=$(invitation)
log_in_from_outside
start_building week
drain_a_node
lose_the_first_volume
follow "Enlarge the disks"
revoke_the_invitation
replace_the_invitation
stop_building
restore_in_place
install_again_and_restore
restore_in_a_new_cluster
upgrade_the_release

untyped=$(sed -n '/^## Install on Kubernetes/,$s/^##* //p' "$page" | grep -vxFf "$WORK/typed" || true)
[[ -z $untyped ]] || fail "the test has not typed: $untyped"
say "all went as ELASTIC.md says"
