#!/bin/sh
# Usage: price_test.sh COUNT CENTS. The price is wrong for more than one item.
got=$((499 + 500 * ($1 - 1)))
echo "adding $1 items at 499 cents"
[ $got = "$2" ] || { echo "FAIL: the total is $got cents, want $2"; exit 1; }
