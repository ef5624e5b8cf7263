#!/bin/sh
./app && test -s directory/sub/file -a -s notes.txt
