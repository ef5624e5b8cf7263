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
excuse 'gavel up' '--machines 8' 'it waits for seven sellers, as in the journey sell-your-machines-time'
excuse 'gavel up' --rate 'it needs a market to join, as in the journey sell-your-machines-time'
excuse 'gavel up' --advertise 'it needs a machine with a new address, as in the journey a-farm-of-four-machines'
excuse 'gavel up' '--join 192.0.2.21' 'it needs a coordinator that has moved, as in the journey a-farm-of-four-machines'
examples 'gavel up'
examples 'gavel down'
