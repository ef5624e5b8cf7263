#!/bin/bash
# A CI job on another machine has two settings, an address and a key, and no file of the farm.
G=$1; T=$(mktemp -d); P=
end() { [ -n "$P" ] && kill -TERM $P && wait $P; rm -rf "$T"; } 2>/dev/null
trap end EXIT
cd "$T" || exit 2
if [ -n "$2" ]; then F=$2 # a farm that runs already
else
	F=$T/farm
	"$G" up --dir farm --listen 127.0.0.1:0 --coordinators 1 --workers 6 >up.out 2>up.err & P=$!
	for i in $(seq 120); do grep -q ^ready up.out && break; sleep 0.5; done
fi
say() { echo "$2"; exit $1; }
name=ci-$$; "$G" keys new "$name" >/dev/null && "$G" account open "$name" --key "$name" --farm "$F" && "$G" account mint "$name" 50 --farm "$F" || exit 2
GAVEL_KEY=$("$G" keys export "$name" --farm "$F") || say 1 "wrong: the key cannot be exported"
GAVEL_FARM=$(grep -om1 '[0-9.]*:[0-9][0-9]*' "$F/farm.json") # its first endpoint
export GAVEL_KEY GAVEL_FARM HOME=$T/home XDG_CONFIG_HOME= XDG_DATA_HOME=
mkdir -p home job/src; rm "$name"*; cd job; echo made >src/in
"$G" submit --output out src -- sh -c 'echo said; cp in out' >report 2>progress || say 1 "wrong: exit status $?: $(tail -2 progress)"
b=$(awk 'NR==1{print $2}' report)
[ "$("$G" logs "$b")" = said ] || say 1 "wrong: the log cannot be read"
"$G" download "$b" -o got 2>/dev/null; [ "$(cat got/out)" = made ] || say 1 "wrong: the result is not there"
# The farm is a trial farm, and the job does not have its directory.
GAVEL_ALLOW_TRIAL=1 "$G" verify "$(awk '/with the summary/{print $NF}' report)" got/out >/dev/null || say 1 "wrong: the attestations are not there"
"$G" audit export -o copy >/dev/null 2>&1 || say 1 "wrong: the log cannot be audited"
"$G" login "$GAVEL_FARM" 2>/dev/null || say 1 "wrong: the login failed"
(unset GAVEL_FARM GAVEL_KEY; "$G" status "$b" >/dev/null) || say 1 "wrong: the login is not remembered"
last=${GAVEL_KEY: -1}; [ "$last" = A ] && last=Q || last=A
GAVEL_KEY=${GAVEL_KEY%?}$last "$G" status "$b" 2>wrong; [ $? = 2 ] || say 1 "wrong: a mistyped key is accepted"
grep -q "${GAVEL_KEY:20:20}" wrong progress report && say 1 "wrong: a key is shown"
say 0 "right: all that a job needs is the address and the key"
