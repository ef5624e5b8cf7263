# The examples that need no farm. story_test.go explains the commands.
examples 'gavel version'
examples 'gavel logout'
examples 'gavel worker rate'
examples 'gavel treasurer folder'

examples 'gavel keys new' 'gavel keys new'
examples 'gavel keys show'
rm alice alice.pub
export GAVEL_PASSWORD=secret
examples 'gavel keys new'
unset GAVEL_PASSWORD
rm alice alice.pub
examples 'gavel keys' 'keys new' 'keys show'
rm alice alice.pub
examples 'gavel account open' 'keys new'
examples 'gavel account admit' 'keys new'
examples 'gavel keys export' 'keys new'
examples 'gavel keys rotate' 'keys new'
examples 'gavel treasurer set' 'keys new'

echo monday >day && tar czf monday.tar.gz day
echo tuesday >day && tar czf tuesday.tar.gz day
echo 'echo $$' >build.sh
want=1 # the files differ
examples 'gavel diff' monday 'two pipes'
unset want

echo '{"rule":"vickrey","reserve":9,"seller_bids":[{"id":"a","price":1}]}' >case.json
examples 'gavel lab' mechanisms 'lab clear'
examples 'gavel lab candle'
examples 'gavel lab clear'
examples 'gavel lab compare'
examples 'gavel lab mechanisms'
examples 'gavel lab odds'
examples 'gavel lab simulate'
examples 'gavel lab stake'
examples 'gavel lab attack' --play

extra='--listen 127.0.0.1:0' # in place of the usual port on all addresses
examples 'gavel cluster' 'cluster init'
unset extra
rm -r farm
instead 192.0.2.1:7300 127.0.0.1:0
examples 'gavel cluster init' 'cluster init'
instead ID "$(echo recovery | sha256sum | cut -c-64)"
mkdir gavel-worker
examples 'gavel cluster accept'
examples 'gavel restore' 'cluster accept'
examples 'gavel cluster recover' 'cluster accept'
RUNNER_TEMP=~
examples 'gavel ci login' export

# These commands have no --farm, or work offline, but they need other machines or the files of a farm's past.
excuse 'gavel cluster init' coordinator 'it is a step in a farm of several machines'
excuse 'gavel cluster join' coordinator 'it is a step in a farm of several machines'
excuse 'gavel cluster recover' coordinator 'it is a step in a farm of several machines'
excuse 'gavel restore' coordinator 'it is a step in a farm of several machines'
excuse 'gavel coordinator' coordinator 'it is a step in a farm of several machines'
excuse 'gavel account admit' worker.json 'it is a step in a farm of several machines'
excuse 'gavel keys export' 'export GAVEL_FARM' 'it is a step in a farm of several machines'
excuse 'gavel cluster prepare' --founder 'it waits for other coordinators; TestPrepareFoundsOneFarm runs the command'
excuse 'gavel statement' 'gavel verify' 'it needs a month that has ended; internal/e2e/operating checks statements'
excuse 'gavel push' bazel 'it needs a farm that has the file'
excuse 'gavel rebuild deb' base-files "it downloads from Debian's archive"
excuse 'gavel rebuild deb' --save-image "it downloads from Debian's archive"
excuse 'gavel rebuild deb' '--image buildd' "it downloads from Debian's archive"
excuse 'gavel rebuild gotoolchain' --local 'it downloads Go and builds it for many minutes'
