# The README from top to bottom, and the examples of the help that use its two farms. story_test.go explains the commands.
excuse README 'make demo' 'it builds gavel and runs gavel demo, as long.sh does'
excuse README 'make test' 'it would run the tests again'
excuse README 'make build' 'the test has built the program already'
excuse README '--machines 8' 'it is a step in a farm of several machines, which a journey runs'
excuse README '--machines 4' 'it is a step in a farm of several machines, which a journey runs'
excuse README --stake 'it is a step in a farm of several machines, which a journey runs'
excuse README --join 'it is a step in a farm of several machines, which a journey runs'
excuse README 'treasurer run' 'it is a step in a farm of several machines, which a journey runs'
excuse README --open 'it is a step in a farm of several machines, which a journey runs'
excuse README 'payout all' 'it is a step in a farm of several machines, which a journey runs'
excuse README 'gavel statement' 'it is a step in a farm of several machines, which a journey runs'

mkdir -p clone/testdata && cd clone
cp -R "$REPOSITORY/testdata/projects" testdata && cp "$REPOSITORY/.gitignore" .
rm -f testdata/projects/hello/hello
git init -q && git add . && git commit -qm first
examples README GAVEL_FARM hello/hello
test "$(testdata/projects/hello/hello)" = 'hello, built on gavel'
gavel submit --download --output hello testdata/projects/hello -- sh build.sh # a second time
test -x testdata/projects/hello/hello && test -z "$(git status --porcelain)"

mkdir ~/project && cd ~/project
printf 'app:\n\techo app >app\n' >Makefile
gavel keys new ~/alice && gavel account open alice --key ~/alice
examples 'gavel lease' 'pool create' 'lease list'
examples 'gavel lease' 'lease lend'
examples 'gavel ticket' 'pool create' 'ticket list'
instead farm.example:7300 "$(jq -r '.endpoints[0]' ~/market/farm.json)"
examples 'gavel credential-helper' 'keys token'
examples 'gavel credential-helper get'

mkdir ~/workspace && cd ~/workspace
cp -R "$REPOSITORY"/testdata/bazel/{WORKSPACE,.bazelignore,third_party} .
echo "startup --output_user_root=$HOME/bazel" >.bazelrc
finally() { cd ~/workspace && bazel shutdown && chmod -R u+w ~/bazel; }
echo 'genrule(name = "app", srcs = ["in"], outs = ["app.txt"], cmd = "cat $< >$@")' >BUILD
echo one >in
ln -s ~/market farm && echo farm >>.bazelignore
examples 'gavel proxy'
test "$(cat bazel-bin/app.txt)" = one
examples README 'gavel down'

cd ~/project
git init -q && git add . && git commit -qm first
examples README GAVEL_FARM 'gavel verify'
mkdir dist && cp release/v1.0.0/app dist
examples README 'gavel diff'

cd ~/workspace && rm farm && echo two >in
instead bazel-bin/app bazel-bin/app.txt
mkdir app && echo 'sh_test(name = "main", srcs = ["main.sh"])' >app/BUILD
echo '#!/bin/sh' >app/main.sh && chmod +x app/main.sh
gavel down
examples README GAVEL_FARM 'gavel bazel'
test "$(cat bazel-bin/app.txt)" = two
echo 'genrule(name = "stamp", outs = ["stamp.txt"], cmd = "echo today >$@")' >>BUILD
sed -i 's/outs = \["app.txt"\]/&, executable = True/' BUILD
printf '#!/bin/sh\ntouch ~/app-has-run\n' >in
examples 'gavel bazel'
test -e ~/app-has-run

# The gate's manual expects a .bazelrc that names the farm.
echo three >in
echo "build --remote_executor=grpc://$(jq -r '.endpoints[0]' ~/farm/farm.json)" >>.bazelrc
uuidgen() { cat /proc/sys/kernel/random/uuid; }
examples 'gavel confirm' uuidgen --graph
git init -q && echo 'bazel-*' >.gitignore && git add . && git commit -qm first
examples 'gavel confirm'
instead bazel-bin/lib/a.o bazel-bin/app.txt
examples 'gavel prove' 'gavel prove'
examples 'gavel prove' --provenance --statement

export GAVEL_KEY=~/farm/keys/local
invocation=$(uuidgen)
echo true >>app/main.sh && bazel test --invocation_id="$invocation" //app:main
instead 7d1c09e2 "${invocation:0:8}"
examples 'gavel explain' 'gavel explain' 'the same in'
instead farm.example:7501 "$(jq -r '.endpoints[0]' ~/farm/farm.json)"
examples 'gavel explain' https
unset GAVEL_KEY

examples README 'gavel --help'
examples README 'gavel down'
