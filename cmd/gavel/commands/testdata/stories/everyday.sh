# The commands of the first page of gavel --help, on a small private farm. story_test.go explains the commands.
export GAVEL_FARM=~/farm
gavel up --private --public-log --coordinators 1 --workers 3
cluster=$(gavel cluster status --json | jq -r .cluster)
instead ID "$cluster"

mkdir -p image/bin && cp "$(command -v busybox)" image/bin
for tool in sh mkdir touch; do ln -s busybox image/bin/$tool; done
gavel image add debian dir:image && gavel image add debian:12 dir:image

# project DIR begins a repository in which ./farm is the farm.
project() { mkdir ~/$1 && cd ~/$1 && git init -q && ln -s ~/farm farm && echo /farm >.gitignore; }
commit() { git add . && git commit -qm next; }

project submit
printf 'app bin/app dist:\n\techo app >$@\ncheck:\n\techo "<testsuite/>" >junit.xml\n' >Makefile
printf '#!/bin/sh\nmkdir -p dist out && touch dist/a out/a\n' >build.sh
printf '#!/bin/sh\necho app >app.tar\n' >release.sh
chmod +x build.sh release.sh
mkdir src web && echo 'package app' | tee app.go >src/app.go
printf 'module app\n\ngo 1.26\n' | tee go.mod >src/go.mod
echo '{"name":"web","lockfileVersion":3,"packages":{"":{"name":"web"}}}' >web/package-lock.json
echo '{"name":"web"}' >web/package.json
commit
examples 'gavel submit'

project init
printf 'app:\n\techo app >app\n' >Makefile
mkdir src && cp Makefile src && commit
examples 'gavel init'
commit
examples 'gavel release'

cp -R release/v1.0.0 downloads && cp downloads/{app,release.proof} .
printf 'app\napp.proof\ndownloads\nrelease*\n' >.git/info/exclude
gavel prove app -o app.proof --source .
examples 'gavel verify' downloads app.proof
git clone -q . ~/clone && instead clone ~/clone
examples 'gavel rebuild' downloads
mkdir dist && cp app dist
examples 'gavel rebuild' --published
examples 'gavel diff' --release
rm -r dist
instead CLONE ~/clone
examples 'gavel prove' 'gavel verify'

project results
echo 'echo app >app' >build.sh
gavel submit --json --output app . -- sh build.sh >~/report.json
build=$(jq -r '.build[:8]' ~/report.json)
for name in 5f2c91aa 1a2b3c4d 0b7e44d1 BUILD; do instead $name "$build"; done
examples 'gavel status' 5f2c91aa
examples 'gavel logs' 5f2c91aa
gavel download "$build" -o out
examples 'gavel download' --inputs
cp -R "$(dirname "$(jq -r .summary ~/report.json)")"/. .
examples 'gavel verify' 1a2b3c4d summary
examples 'gavel diff' 5f2c91aa 0b7e44d1
examples 'gavel rebuild'

project jobs
printf '[jobs.%s]\nmatrix = { cc = ["gcc"] }\ncommand = "echo %s {matrix.cc}; echo done >%s.log"\nreports = "%s.log"\n' build build build build test test test test >gavel.toml
commit
examples 'gavel run' 'all jobs'
examples 'gavel explain' test/gcc
examples 'gavel run'
gavel explain test/gcc
{ gavel explain test/tcc 2>&1 || test $? = 2; } | grep 'gavel.toml has no job "test/tcc": name build/gcc or test/gcc'
examples 'gavel status'
examples 'gavel logs'
examples 'gavel download'

log=$(gavel cluster status --json | jq -r .log_url)
instead https://farm.example/log "$log"
examples 'gavel audit'
rm -r copy
examples 'gavel audit export'
examples 'gavel backup'
examples 'gavel witness'
examples 'gavel doctor' 'gavel doctor'
excuse 'gavel doctor' systemd-run 'it needs systemd'
excuse 'gavel doctor' kubectl 'it needs Kubernetes'

examples 'gavel keys vouch' 'keys new'
excuse 'gavel keys vouch' 'LINE --key' 'it needs a farm of several coordinators whose admin has lost the key'

pid=$(jq '.nodes[] | select(.name == "worker-3") | .pid' farm/farm.json)
env kill "$pid" && tail --pid="$pid" -s 0.05 -f /dev/null
examples 'gavel worker' worker-3 'keys new'
gavel account admit operator-9 worker-9.pub=machine-9
examples 'gavel worker' --name
instead run/secrets/invitation "${HOME#/}/invitation"
instead var/lib/gavel-worker "${HOME#/}/gavel-worker"
gavel cluster invite --worker --operator acme >~/invitation
examples 'gavel worker'
instead INVITATION "$(gavel cluster invite --worker --operator acme | grep -o '[^ ]\{80,\}')"
examples 'gavel worker join'
