// Package faults gives tests the faults of a machine: damaged files, full disks, no free descriptors, and a sleep. Only
// tests import it.
package faults
