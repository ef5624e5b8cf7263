#!/bin/sh
test -s package.txt
