#!/bin/sh
exit 1 # this test is only data, and never runs
