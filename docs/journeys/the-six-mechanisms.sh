# The set-up of the-six-mechanisms.md, which testdata/machines/journey.sh runs.
for tool in curl factor script; do command -v $tool >/dev/null || fail "$page needs $tool"; done

# terminal MACHINE: its next call of gavel prints to a terminal, as a reader's does. All other commands print into a file.
terminal() {
	grep -q '^gavel()' "$WORK/$1/srv/habits" || in_shell "$1" 'gavel() {
		rm ~/.terminal 2>/dev/null || { command gavel "$@"; return; }
		TERM=dumb SHELL=/bin/bash script -qec "$(printf "%q " gavel "$@")" /dev/null
	}'
	as_user on "$1" 'touch ~/.terminal'
}

# published MACHINE N: the farm has published so many builds in its log. A person needs longer than that to read the page.
published() { await "the log has $2 builds" as_user on "$1" "gavel audit --fresh --json | jq -e '.builds == $2'"; }

# pool_says MACHINE POOL TEXT: the pool's report has the text. The farm needs less time for that than a person needs for the next command.
pool_says() { await "pool $2 says ${*:3}" as_user on "$1" "gavel pool show $2 | grep -F '${*:3}'"; }
