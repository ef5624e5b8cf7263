# The examples that start a farm. story_test.go explains the commands.
mkdir project && cd project
printf 'app:\n\techo app >app\n' >Makefile
git init -q && git add . && git commit -qm first
examples gavel
test -s app

mkdir -p ~/clone/testdata && cd ~/clone
cp -R "$REPOSITORY/testdata/projects" testdata
excuse 'gavel up' --machines 'it is a step in a farm of several machines, which a journey runs'
excuse 'gavel up' --join 'it is a step in a farm of several machines, which a journey runs'
examples 'gavel up'
examples 'gavel down'
