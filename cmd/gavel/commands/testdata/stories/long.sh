# The examples that take half a minute or more. story_test.go explains the commands.
excuse 'gavel demo' docker 'it makes an image of Debian from a mirror; internal/e2e runs the demo in Docker'
examples 'gavel demo'

extra='--for 1s' # the shortest search still plays each lane, for about a minute
examples 'gavel lab' attack
examples 'gavel lab attack' 'all lanes' --rules
extra= # --deviations does not search, and refuses --for
examples 'gavel lab attack' --deviations
