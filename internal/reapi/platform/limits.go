package platform

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"gavel/api/action"
	"gavel/internal/base/userinput"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/sandbox"
)

// Limits fills in gavel's defaults for the limits that the admin has not set. A default never exceeds the corresponding
// maximum. MaxMemoryBytes stays 0 if any amount is allowed.
func Limits(l build.PlatformLimits) build.PlatformLimits {
	l.MaxTimeoutMillis = cmp.Or(l.MaxTimeoutMillis, build.MaxTimeoutMillis)
	l.TimeoutMillis = cmp.Or(l.TimeoutMillis, min(action.ForeignTimeout, l.MaxTimeoutMillis))
	l.MemoryBytes = cmp.Or(l.MemoryBytes, lower(sandbox.DefaultLimits.MemoryBytes, l.MaxMemoryBytes))
	return l
}

// lower returns the lower of two limits, where 0 means no limit.
func lower(a, b int64) int64 { return min(cmp.Or(a, b), cmp.Or(b, a)) }

// Check returns an error if a row is malformed, or names an amount that no action can have.
func Check(row *build.PlatformRow) error {
	if err := row.Validate(); err != nil {
		return err
	}
	switch {
	case row.Unit != "":
		_, err := unitOf(row)
		return err
	case row.To == "", row.Means == build.MeansImage, row.Means == build.MeansPool, row.Means == build.MeansKind:
		return nil
	}
	return new(amounts).take(row, row.To)
}

// amounts collects the resource limits that a platform's properties ask for. Among several maximums the lowest applies,
// and among several minimums the highest.
type amounts struct {
	maximum            sandbox.Limits
	minMemory, minDisk int64
}

func (a *amounts) take(row *build.PlatformRow, text string) error {
	var n int64
	var err error
	var asked sandbox.Limits // for the check of its range
	switch row.Means {
	case build.MeansMemory:
		n, err = size(row, text)
		asked.MemoryBytes, a.maximum.MemoryBytes = n, lower(a.maximum.MemoryBytes, n)
	case build.MeansDisk:
		n, err = size(row, text)
		asked.DiskBytes, a.maximum.DiskBytes = n, lower(a.maximum.DiskBytes, n)
	case build.MeansMinMemory:
		n, err = minimum(row, text)
		asked.MemoryBytes, a.minMemory = max(n, sandbox.DefaultLimits.MemoryBytes), max(a.minMemory, n)
	case build.MeansMinDisk:
		n, err = minimum(row, text)
		asked.DiskBytes, a.minDisk = max(n, sandbox.DefaultLimits.DiskBytes), max(a.minDisk, n)
	case build.MeansCPUs:
		n, err = cpuMillis(text)
		asked.CPUMillis, a.maximum.CPUMillis = n, lower(a.maximum.CPUMillis, n)
	case build.MeansPids:
		if n, err = strconv.ParseInt(text, 10, 64); err != nil || n <= 0 {
			err = errors.New("want a whole number above 0")
		}
		asked.Pids, a.maximum.Pids = n, lower(a.maximum.Pids, n)
	case build.MeansTimeout:
		n, err = millis(text)
		a.maximum.TimeMillis = lower(a.maximum.TimeMillis, n)
	default:
		err = fmt.Errorf("this gavel does not know the property meaning %q: use the same gavel release as the farm", row.Means)
	}
	if err == nil {
		err = asked.Validate()
	}
	return err
}

// applyTo sets the resource limits and timeouts in the given Place. A limit that equals the sandbox's default is left
// at 0, unless a platform property names it. That keeps the farm's encoded action the same as in earlier releases.
func (a *amounts) applyTo(farm build.PlatformLimits, at *action.Place) error {
	memory := cmp.Or(a.maximum.MemoryBytes, max(farm.MemoryBytes, a.minMemory))
	if farm.MaxMemoryBytes > 0 && memory > farm.MaxMemoryBytes {
		return fmt.Errorf("the platform asks for %d bytes of memory, but this farm allows %d. Ask for less memory, or ask the farm's admin to run: gavel platform limits --max-memory %[1]d", memory, farm.MaxMemoryBytes)
	}
	at.Limits.MemoryBytes, at.Limits.DiskBytes = a.maximum.MemoryBytes, a.maximum.DiskBytes
	at.Limits.CPUMillis, at.Limits.Pids = a.maximum.CPUMillis, a.maximum.Pids
	if memory != sandbox.DefaultLimits.MemoryBytes {
		at.Limits.MemoryBytes = memory
	}
	if a.maximum.DiskBytes == 0 && a.minDisk > sandbox.DefaultLimits.DiskBytes {
		at.Limits.DiskBytes = a.minDisk
	}
	at.TimeoutMillis, at.MaxTimeoutMillis = cmp.Or(a.maximum.TimeMillis, farm.TimeoutMillis), farm.MaxTimeoutMillis
	return nil
}

func unitOf(row *build.PlatformRow) (int64, error) {
	unit := row.Unit
	if unit == "" || unit[0] > '9' {
		unit = "1" + unit
	}
	return userinput.Bytes(unit, 1)
}

func size(row *build.PlatformRow, text string) (int64, error) {
	unit, err := unitOf(row)
	if err != nil {
		return 0, err
	}
	if strings.HasSuffix(text, "i") { // as Kubernetes writes it
		text += "B"
	}
	return userinput.Bytes(text, unit)
}

// minimum parses the value of a platform property that asks for a minimum number of bytes. It is like the function
// `size`, but also accepts 0.
func minimum(row *build.PlatformRow, text string) (int64, error) {
	if text == "0" {
		return 0, nil
	}
	return size(row, text)
}

// cpuMillis reads "1.5" and "1500m" as 1500.
func cpuMillis(text string) (int64, error) {
	number, milli := strings.CutSuffix(text, "m")
	micro, err := escrow.Parse(number) // exact decimals with six places
	per := escrow.Credits(1000)
	if milli {
		per = escrow.One
	}
	if err != nil || micro <= 0 || micro%per != 0 {
		return 0, errors.New("want a number of CPUs with at most three decimals, such as 2, 1.5 or 500m")
	}
	return int64(micro / per), nil
}

// millis reads a time such as "30m". A number without a unit counts seconds.
func millis(text string) (int64, error) {
	d, err := time.ParseDuration(text)
	if err != nil && strings.Trim(text, "0123456789") == "" {
		d, err = time.ParseDuration(text + "s")
	}
	if err != nil || d < time.Millisecond || d.Milliseconds() > build.MaxTimeoutMillis {
		return 0, errors.New("want a time of at most 24h, such as 90s or 30m")
	}
	return d.Milliseconds(), nil
}
