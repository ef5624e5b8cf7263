#!/bin/sh
set -eu
touch "$TEST_SHARD_STATUS_FILE"
case $TEST_SHARD_INDEX in
0) shell/till tea | grep -x "shell: 7" ;;
1) cc/till tea | grep "^C: 7" ;;
esac
