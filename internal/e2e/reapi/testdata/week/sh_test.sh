#!/bin/sh
test -s directory/sub/words && grep -x pass verdict.txt
