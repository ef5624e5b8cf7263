#!/bin/sh
touch "$TEST_SHARD_STATUS_FILE"
run=$(cat /proc/sys/kernel/random/uuid)
echo "shard $TEST_SHARD_INDEX of $TEST_TOTAL_SHARDS in run $run"
echo "<testsuites name=\"$run\"/>" >"$XML_OUTPUT_FILE"
