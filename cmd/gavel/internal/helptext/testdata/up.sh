# The examples that start a farm. story_test.go explains the commands.
mkdir project && cd project
printf 'app:\n\techo app >app\n' >Makefile
git init -q && git add . && git commit -qm first
examples gavel
test -s app

mkdir -p ~/clone/testdata && cd ~/clone
cp -R "$REPOSITORY/testdata/projects" testdata
examples 'gavel up'
examples 'gavel down'
