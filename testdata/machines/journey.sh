#!/usr/bin/env bash
# journey.sh GAVEL PAGE: types the commands of a page of docs/journeys, each on its own machine and with that
# machine's habits, and compares what they print with the page. Exit status 0 says that all went as the page says.
# KEEP=DIR keeps the machines' files. OLD=PROGRAM gives the third worker an earlier release. BUCKET=1 keeps the blobs in a busy S3 server.
# Every fenced block of the page must be of the kind "console", and has these lines:
#
#   ann$ COMMAND     runs in Bash on the machine ann, which others reach as ann.example. Its directory and its exported
#                    variables stay for the next command. It must end within five minutes, and succeed unless the
#                    next command is `echo $?`. A \ at the end continues it on the next line.
#   ann$ COMMAND &   runs until the journey ends. The next command waits until it has printed the lines below it.
#   any other line   is a whole line that the command above must print. The lines must come in this order, and others
#                    may stand between them. Ids, times and the width of spaces may differ, and … stands for any text.
#   <NAME>           in a printed line is a word that a person copies. From then on it stands for that word.
#
# Outside of blocks, a line <!-- setup: FUNCTION ARGUMENT… --> does what a reader would not type. It calls `copy`,
# or a function of the script that has the page's name with .sh in place of .md.
. "$(dirname "$0")/lib.sh"
gavel=$1 page=${2:?usage: $0 GAVEL PAGE}
export LC_ALL=C.UTF-8
placeholder='<([A-Z][A-Z0-9_]*)>'
for tool in go localedef socat; do command -v $tool >/dev/null || fail "$0 needs $tool"; done
declare -A uid=() copied=() cgroup=()
proxy=10.77.0.254
small_memory_bytes=$((3 << 30)) # one build with the default limit fits, and two do not
sizes_checked=
# A step has an entry in each of these. The machine of a set-up is empty.
places=() machines=() commands=() shown=()

add_step() { places+=("$page:$1") machines+=("$2") commands+=("$3") shown+=(""); }

# read_page: reads all steps, so that a mistake in the page shows before anything runs.
read_page() {
	local line number=0 state=text
	while IFS= read -r line || [[ $line ]]; do
		((++number))
		if [[ $state == text ]]; then
			if [[ $line == '```console' ]]; then
				state=block
			elif [[ $line =~ ^'<!-- setup: '(.+)' -->'$ ]]; then
				add_step $number "" "${BASH_REMATCH[1]}"
				declare -F "${commands[-1]%% *}" >/dev/null || fail "$page:$number: there is no function ${commands[-1]%% *}"
			elif [[ $line =~ ^[[:space:]\>]*('```'|'~~~'|'<!--')|^('    '|$'\t') ]]; then
				fail "$page:$number: want \`\`\`console or <!-- setup: FUNCTION --> at the start of the line"
			fi
		elif [[ $state == command && ${commands[-1]} == *\\ ]]; then
			commands[-1]+=$'\n'$line
		elif [[ $line =~ ^([a-z][a-z0-9-]{0,11})'$ '(.+)$ ]]; then
			add_step $number "${BASH_REMATCH[@]:1}"
			state=command
		elif [[ $state == block ]]; then
			fail "$page:$number: a block must begin with MACHINE\$ COMMAND"
		elif [[ $line == '```' ]]; then
			state=text
		elif [[ $line ]]; then
			shown[-1]+=$line$'\n'
			state=output
		fi
	done <"$page"
	[[ $state == text ]] || fail "$page: the last block does not end"
	[[ ${machines[*]} == *[a-z]* ]] || fail "$page has no command"
}

# habits: says how machines differ, one habit a line. A habit is a function of this script, and gets the machine's name.
habits() {
	habit all in_shell "export HTTPS_PROXY=http://$proxy:3128"
	habit no_coordinator in_shell "export NO_PROXY=$(coordinator_hosts)" # as MACHINES.md says
	[[ -z ${BUCKET:-} ]] || habit coordinator with_bucket
	habit first_worker as_root
	habit first_worker in_shell 'umask 077'
	habit second_worker one_processor
	habit second_worker less_memory
	habit third_worker earlier_release
	habit docker_worker as_root
	habit docker_worker own_engine
	habit user home_in '/srv/My Home'
	habit user in_shell 'umask 027'
	habit user in_shell 'ulimit -n 1024'
	habit user time_zone Pacific/Chatham
	habit user locale_of de_CH
	habit user go_behind_a_launcher
	habit reader next_year
}

# running PATTERN: prints the machines on which the page begins such a command, in the page's order.
running() {
	local step
	for step in "${!commands[@]}"; do [[ ! ${commands[step]} =~ ^gavel\ ($1) ]] || echo "${machines[step]}"; done
}

# The kinds of machines. A machine with gavel up is a user's. It has coordinators, unless it joins with a <WORKER…>.
all() { :; }
coordinator() { grep -qx "$1" <<<"$(running coordinator)"; }
no_coordinator() { ! grep -qx "$1" <<<"$(running 'coordinator|up')" || grep -qx "$1" <<<"$(running 'up --join <WORKER')"; }
first_worker() { [[ $(running 'worker --config' | sed -n 1p) == "$1" ]]; }
second_worker() { [[ $(running 'worker --config|up --join' | sed -n 2p) == "$1" ]]; }
third_worker() { [[ $(running 'worker --config' | sed -n 3p) == "$1" ]]; }
docker_worker() { grep -qx "$1" <<<"$(running 'worker join .*--sandbox docker')"; }
user() { ! grep -qx "$1" <<<"$(running 'coordinator|worker --config')"; }
reader() { grep -qx "$1" <<<"$(running rebuild)"; }

# habit KIND FUNCTION ARGUMENT…: gives the habit to the machine $name, if it is of that kind.
habit() { ! "$1" "$name" || "$2" "$name" "${@:3}"; }

in_shell() { echo "$2" >>"$WORK/$1/srv/habits"; }

as_root() { uid[$1]=0; }

# one_processor MACHINE: its programs run on the first of the processors that this script has.
one_processor() { in_shell "$1" "taskset -pc $(taskset -pc $$ | sed 's/.*: //; s/[-,].*//') \$\$ >/dev/null"; }

# less_memory MACHINE: its programs run in a memory cgroup, which lib.sh removes at the end.
less_memory() {
	cgroup[$1]=$(memory_group)
	local group=${cgroup[$1]}
	mkdir "$group" || fail "$0 needs a memory cgroup, and cannot make $group"
	if [[ -e $group/memory.limit_in_bytes ]]; then
		echo $small_memory_bytes >"$group/memory.limit_in_bytes"
	elif [[ -e $group/memory.max ]]; then
		echo $small_memory_bytes >"$group/memory.max"
		sed -E 's/[^ ]+/+&/g' "$group/cgroup.controllers" >"$group/cgroup.subtree_control"
	else
		fail "$0 needs a memory cgroup, and $(dirname "$group") gives its children no memory controller"
	fi
}

# sizes_differ MACHINE DIR: whether the farm lists the machine's worker, whose directory is DIR, as small, and another one with more processors and more memory.
sizes_differ() {
	as_user on "$1" "NO_PROXY='*' gavel worker list --json --farm $2" | tee /dev/stderr | jq -e --arg name "$1" --argjson small $small_memory_bytes \
		'any((.name | startswith($name)) and .cpu_millis == 1000 and .memory_bytes == $small) and any(.cpu_millis > 1000 and .memory_bytes > $small)'
}

# check_sizes STEP: checks the workers' sizes, if the step has started the second worker.
check_sizes() {
	local dir=gavel-worker
	[[ ${commands[$1]} != 'gavel up'* ]] || dir=farm/worker
	[[ -z $sizes_checked && ${commands[$1]} =~ ^gavel\ (worker\ --config|up\ --join) ]] && second_worker "${machines[$1]}" || return 0
	await "the farm's workers differ in processors and memory, which needs a host with two processors and more than 3 GiB" sizes_differ "${machines[$1]}" $dir
	sizes_checked=1
	say "the farm lists ${machines[$1]} with one processor and 3 GiB, and another worker with more of both"
}

# earlier_release MACHINE: make long gives OLD. CI has no time to build it. An earlier release states no sandbox profile.
# As the second worker it would leave the choice to root's worker, and later workers without root would get no builds with an image.
earlier_release() { [[ -z ${OLD:-} ]] || cp --remove-destination "$OLD" "$WORK/$1/srv/bin/gavel"; }

# own_engine MACHINE: starts a Docker engine there. It is no node, so it outlasts the worker, and ends with this script's namespaces.
own_engine() {
	command -v dockerd >/dev/null || fail "$page needs dockerd"
	on "$1" sh -ec '[ ! -d /etc/docker ] || mount -t tmpfs none /etc/docker'
	on "$1" dockerd --data-root /srv/docker --storage-driver vfs --bridge none --iptables=false --ip6tables=false &>"$WORK/logs/$1.engine" &
	await "the engine of $1 answers" on "$1" docker version
}

# home_in MACHINE DIR: /srv/home stays as a link, for the set-up.
home_in() {
	on "$1" sh -ec 'mv home "$1"; ln -s "${1#/srv/}" home' sh "$2"
	in_shell "$1" "HOME='$2'"
	home=$2
}

time_zone() {
	[[ -e /usr/share/zoneinfo/$2 ]] || fail "$0 needs tzdata"
	in_shell "$1" "export TZ=$2"
}

locale_of() {
	[[ -d $WORK/$2.UTF-8 ]] || localedef -i "$2" -f UTF-8 "$WORK/$2.UTF-8"
	cp -al "$WORK/$2.UTF-8" "$WORK/$1/srv/"
	in_shell "$1" "export LOCPATH=/srv LANG=$2.UTF-8"
}

# go_behind_a_launcher MACHINE: the command go is a script, as with asdf or snap, and the usual places have no Go.
go_behind_a_launcher() {
	on "$1" sh -ec 'mkdir sdk; mount --bind -o ro "$1" sdk
		for place in /usr/local/go /usr/lib/go*; do [ ! -d "$place" ] || mount -t tmpfs -o mode=755 none "$place"; done
		printf "#!/bin/sh\nexec /srv/sdk/bin/go \"\$@\"\n" >bin/go; chmod 755 bin/go' sh "$(go env GOROOT)"
}

# next_year MACHINE: its checks and its own rebuilds happen 400 days later. A farm would refuse a client with that clock.
next_year() {
	cp "$(dirname "$gavel")/futureclock" "$WORK/$1/srv/bin/" || fail "$0 needs futureclock beside GAVEL: make journeys builds it"
	(($(on "$1" futureclock date +%Y) > $(date +%Y))) || fail "futureclock does not change the date"
	in_shell "$1" 'gavel() { if [[ $1 =~ ^(verify|rebuild)$ && $* != *--farm* ]]; then futureclock gavel "$@"; else command gavel "$@"; fi; }'
}

# coordinator_hosts: prints their names. On all addresses, gavel up advertises the machine's address.
coordinator_hosts() {
	local name
	{
		running 'coordinator|up' | sed 's/$/.example/'
		for name in $(running up); do echo "${address[$name]}"; done
	} | sort -u | paste -sd,
}

# start_proxy: starts a proxy that refuses all calls. Its log has the caller's address and the request of each.
start_proxy() {
	cat >"$WORK/proxy" <<-END
		read -r method target _
		echo "\$SOCAT_PEERADDR \$method \$target" >>"$WORK/logs/proxy"
		sed -n '/^\r$/q'
		printf 'HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n'
	END
	: >"$WORK/logs/proxy"
	ip address add $proxy/24 dev farm
	socat -d -d -lf "$WORK/socat" TCP4-LISTEN:3128,fork EXEC:"sh $WORK/proxy" &
	await "the proxy listens" grep -q listening "$WORK/socat"
}

# check_proxy: fails if the proxy was asked for a machine of the journey. Coordinators must not ask, and NO_PROXY must be enough for all others.
check_proxy() {
	awk 'NR == FNR { name[$1] = name[$2] = name[$3] = $3; next }
		{ host = $3; sub(/:[0-9]+$/, "", host) }
		host in name { calls[name[$1] " called the proxy for " $3]++ }
		END { for (call in calls) { print call ": " calls[call] " calls"; found = 1 }; exit found }' "$WORK/hosts" "$WORK/logs/proxy" >"$WORK/why" ||
		fail "$(<"$WORK/why")"
}

add_machine() {
	machine "$1"
	uid[$1]=$((2000 + ${#address[@]}))
	echo "${address[$1]} $1.example $1" >>"$WORK/hosts"
}

# install_machine NAME: gives a machine its habits, and one user of the same name.
install_machine() {
	local name=$1 home=/srv/home
	[[ ${address[$1]:-} ]] || add_machine "$1"
	echo cd >"$WORK/$1/srv/home/.shell"
	habits
	{ cat /etc/passwd; echo "$1:x:${uid[$1]}:${uid[$1]}::$home:/bin/bash"; } >"$WORK/$1/srv/passwd"
	ln "$WORK/hosts" "$WORK/$1/srv/hosts"
	chown -R "${uid[$1]}:${uid[$1]}" "$WORK/$1$home"
	on "$1" sh -ec 'mount --bind hosts /etc/hosts; mount --bind passwd /etc/passwd; ip route add default dev eth0'
}

# as_user on|start MACHINE[.NAME] SCRIPT: runs the script in the shell of the machine's user.
as_user() {
	local name=${2%.*} limit=() confine=()
	[[ $1 == start ]] || limit=(timeout --foreground --verbose 5m)
	# Each command has a cgroup of its own. Under version 2, no process can join a cgroup in which a worker has made further ones.
	[[ -z ${cgroup[$name]:-} ]] || confine=(sh -ec 'own=$(mktemp -d -p "$0"); chmod 755 "$own"; echo $$ >"$own/cgroup.procs"; exec "$@"' "${cgroup[$name]}")
	"$1" "$2" "USER=$name" LANG=C.UTF-8 "${confine[@]}" setpriv --reuid "${uid[$name]}" --regid "${uid[$name]}" --clear-groups \
		"${limit[@]}" bash -uo pipefail -c ". /srv/habits; . ~/.shell; $3" </dev/null
}

# give MACHINE DIR FILE…: copies files into a directory below the home of the machine's user.
give() {
	local file
	for file in "${@:3}"; do
		tar -c -C "$(dirname "$file")" "$(basename "$file")" |
			on "$1" setpriv --reuid "${uid[$1]}" --regid "${uid[$1]}" --clear-groups sh -ec 'mkdir -p "$1"; tar -x -C "$1"' sh "home/$2"
	done
}

# copy MACHINE:FILE… MACHINE:DIR: a person sends files to another. The paths begin at their homes.
copy() {
	local from to=${*: -1}
	for from in "${@:1:$#-1}"; do give "${to%%:*}" "${to#*:}" "$WORK/${from%%:*}/srv/home/${from#*:}"; done
}

# fill TEXT: prints it with the words that were copied so far.
fill() {
	local text=$1 name
	for name in "${!copied[@]}"; do text=${text//"<$name>"/"${copied[$name]}"}; done
	printf '%s\n' "$text"
}

# pattern LINE: prints the regular expression for a line of the page. Its groups are the new placeholders.
pattern() {
	local name script=
	for name in "${!copied[@]}"; do # after the masks, because a copied id must be the same
		script+="s,<$name>,$(sed -E 's/[][\\.*^$+?(){}|]/\\&/g; s/[\\&,]/\\&/g' <<<"${copied[$name]}"),g;"
	done
	sed -E 's/[][\\.*^$+?(){}|]/\\&/g; s/^ +| +$//g; s/ +/ +/g; s/…/.*/g
		s/\b[0-9a-f]{8,}(-[0-9a-f]{4,})*\b/[0-9a-f-]{8,}/g
		s/\b[0-9]{4}-[0-9]{2}-[0-9]{2}\b/[0-9-]{10}/g; s/\b[0-9]{2}(:[0-9]{2}){1,2}\b/[0-9:]{5,8}/g
		s/\b[0-9]+(\\\.[0-9]+)?( \+)?m?s\b/[0-9.]+ ?m?s/g
		'"$script s/$placeholder/([^ ]+)/g; s/.*/^ *& *\$/" <<<"$1"
}

# printed STEP FILE: whether the file has the lines that the page shows. If so, their new words count as copied.
printed() {
	local want regex got words word
	local -A new=()
	while IFS= read -r -u 3 want; do
		regex=$(pattern "$want")
		while IFS= read -r got || [[ $got ]] || { echo "it did not print: $want" && return 1; }; do
			[[ ! ${got%$'\r'} =~ $regex ]] || break
		done
		words=("${BASH_REMATCH[@]:1}") want=$(fill "$want")
		for word in "${words[@]}"; do
			[[ $want =~ $placeholder(.*) ]]
			new[${BASH_REMATCH[1]}]=$word want=${BASH_REMATCH[2]}
		done
	done <"$2" 3< <(printf %s "${shown[$1]}")
	for word in "${!new[@]}"; do copied[$word]=${new[$word]}; done
}

# ended MACHINE.NAME: whether a command in the background has ended.
ended() { ! kill -0 "${node[$1]}" 2>/dev/null; }

settled() { printed "$1" "$WORK/logs/$2" || ended "$2"; }

indent() { awk '{ print "          " $0 }' "$1"; }

# wrong STEP FILE WHY: ends the journey, and shows what the step has printed.
wrong() {
	indent "$2"
	(check_proxy) || true # the likelier cause
	fail "${places[$1]}: ${machines[$1]}\$ ${commands[$1]}: $3"
}

type_step() {
	local name=${machines[$1]}.$1 command log
	command=$(fill "${commands[$1]}") log=$WORK/logs/$name
	[[ ! $command =~ $placeholder ]] || fail "${places[$1]}: no command has printed ${BASH_REMATCH[0]}"
	if [[ $command == *' &' ]]; then
		: >"$log"
		as_user start "$name" "exec env ${command% &}"
		await "${places[$1]} has printed its lines" settled "$1" "$name"
		! ended "$name" || wrong "$1" "$log" "it has ended"
	else
		log=$WORK/printed # not below logs, which are shown after a failure
		local before=$status
		status=0
		as_user on "${machines[$1]}" "trap '{ export -p; printf \"cd %q\" \"\$PWD\"; } >~/.shell' EXIT; (exit $before); $command" &>"$log" || status=$?
		[[ $status == 0 || ${machines[$1 + 1]:-}${commands[$1 + 1]:-} == "${machines[$1]}echo \$?" && ${shown[$1 + 1]} ]] || wrong "$1" "$log" "exit status $status"
	fi
	printed "$1" "$log" >"$WORK/why" || wrong "$1" "$log" "$(<"$WORK/why")"
	indent "$log"
}

[[ ! -e ${page%.md}.sh ]] || . "${page%.md}.sh"
read_page
echo '127.0.0.1 localhost' >"$WORK/hosts"
start_proxy
for name in "${machines[@]}"; do [[ -z $name || ${uid[$name]:-} ]] || add_machine "$name"; done
[[ -z ${BUCKET:-} ]] || { . "$(dirname "$0")/throttleds3.sh" && start_bucket; }
for name in "${!uid[@]}"; do install_machine "$name"; done
status=0
for step in "${!commands[@]}"; do
	if [[ ${machines[step]} ]]; then
		say "${machines[step]}\$ ${commands[step]%%$'\n'*}"
		type_step "$step"
		check_sizes "$step"
	else
		read -ra words <<<"$(fill "${commands[step]}")"
		"${words[@]}"
	fi
	check_proxy
done
[[ $sizes_checked || -z $(running 'worker join') ]] || fail "workers join in $page, but it has no second worker that could be smaller"
[[ -z ${BUCKET:-} ]] || count_requests
say "all went as $page says; the proxy refused $(wc -l <"$WORK/logs/proxy") calls"
