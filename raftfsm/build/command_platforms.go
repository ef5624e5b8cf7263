package build

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"gavel/raftfsm/wire"
)

// These are the commands that change the platform settings. They exist since RulePlatforms.
const (
	TypePlatformRow    Type = 56 // signed, admin: sets or removes a row of the table of platform properties
	TypePlatformLimits Type = 57 // signed, admin: the default and the largest time and memory of an action
)

const (
	// MaxPlatformRows is the maximum number of rows that the admin can put into the platform table. The limit is needed
	// because every description of the farm includes all rows.
	MaxPlatformRows = 256
	// MaxPlatformText is the maximum length of each text field of a PlatformRow, in bytes.
	MaxPlatformText = 256
)

// Meaning is the way in which a row of the platform table interprets a platform property of an action.
type Meaning string

// These are the meanings that a platform property can have. A limit, such as "memory", sets an upper bound. A minimum,
// such as "min-memory", only raises the default limit.
const (
	MeansIgnore    Meaning = "ignore"
	MeansWarn      Meaning = "warn"
	MeansRefuse    Meaning = "refuse"
	MeansSilo      Meaning = "silo"
	MeansImage     Meaning = "image"
	MeansPool      Meaning = "pool"
	MeansKind      Meaning = "kind"
	MeansMemory    Meaning = "memory"
	MeansMinMemory Meaning = "min-memory"
	MeansDisk      Meaning = "disk"
	MeansMinDisk   Meaning = "min-disk"
	MeansCPUs      Meaning = "cpus"
	MeansPids      Meaning = "pids"
	MeansTimeout   Meaning = "timeout"
)

// PlatformRow says what a platform property means. docs/reference/PLATFORMS.md has the rules.
type PlatformRow struct {
	// Name and Value are the patterns for a property's name and value. They are not case-sensitive. A * at the end matches
	// any text.
	Name, Value string
	Means       Meaning
	To          string // the pool, kind, image or amount; empty takes the property's value
	Unit        string // the size that a number without a unit counts; empty is bytes
	Why         string // for the client, of a refusal or a warning
}

// Code encodes or decodes the value in its canonical form.
func (r *PlatformRow) Code(c *wire.Coder) {
	for _, text := range r.texts() {
		c.String(text, MaxPlatformText)
	}
}

func (r *PlatformRow) texts() []*string {
	return []*string{&r.Name, &r.Value, (*string)(&r.Means), &r.To, &r.Unit, &r.Why}
}

// Same reports whether two rows of the platform table have the same patterns for a property's name and value, ignoring
// case.
func (r *PlatformRow) Same(other *PlatformRow) bool {
	return strings.EqualFold(r.Name, other.Name) && strings.EqualFold(r.Value, other.Value)
}

// Validate checks the form of a row. It does not parse amounts and image names; the Bazel front end does that.
func (r *PlatformRow) Validate() error {
	for _, text := range r.texts() {
		if len(*text) > MaxPlatformText || !utf8.ValidString(*text) || strings.ContainsFunc(*text, unicode.IsControl) {
			return fmt.Errorf("each field of a platform table row must be at most %d bytes of UTF-8, without control characters", MaxPlatformText)
		}
	}
	for _, pattern := range []string{r.Name, r.Value} {
		if pattern == "" || strings.Contains(strings.TrimSuffix(pattern, "*"), "*") || strings.ContainsFunc(pattern, func(c rune) bool { return c > unicode.MaxASCII }) {
			return errors.New("a property's name and value must be ASCII and not empty, and may end with one *")
		}
	}
	says := r.Means == MeansWarn || r.Means == MeansRefuse
	plain := says || r.Means == MeansIgnore || r.Means == MeansSilo
	size := slices.Contains([]Meaning{MeansMemory, MeansMinMemory, MeansDisk, MeansMinDisk}, r.Means)
	switch {
	case !plain && !size && !slices.Contains([]Meaning{MeansImage, MeansPool, MeansKind, MeansCPUs, MeansPids, MeansTimeout}, r.Means):
		return fmt.Errorf("unknown meaning %q: want ignore, warn, refuse, silo, image, pool, kind, memory, min-memory, disk, min-disk, cpus, pids or timeout", r.Means)
	case plain && r.To != "":
		return fmt.Errorf("the meaning %s does not accept a value", r.Means)
	case r.Unit != "" && (!size || r.To != ""):
		return errors.New("a unit is allowed only when the property's own value gives a memory or disk size")
	case r.Why != "" && !says:
		return errors.New("a reason is allowed only with \"warn\" and \"refuse\"")
	}
	return nil
}

// PlatformLimits are the default and the maximum time and memory for a client's action. A zero field means gavel's
// built-in value.
type PlatformLimits struct {
	TimeoutMillis, MaxTimeoutMillis int64
	MemoryBytes, MaxMemoryBytes     int64
}

// Code encodes or decodes the value in its canonical form.
func (l *PlatformLimits) Code(c *wire.Coder) {
	c.I64(&l.TimeoutMillis)
	c.I64(&l.MaxTimeoutMillis)
	c.I64(&l.MemoryBytes)
	c.I64(&l.MaxMemoryBytes)
}

// Validate checks that each limit is in range, and that no default exceeds its maximum.
func (l *PlatformLimits) Validate() error {
	const leastMemory, maxMemory = 16 << 20, 1 << 44 // as the sandbox has them
	odd := func(memory int64) bool { return memory != 0 && (memory < leastMemory || memory > maxMemory) }
	switch {
	case min(l.TimeoutMillis, l.MaxTimeoutMillis) < 0 || max(l.TimeoutMillis, l.MaxTimeoutMillis) > MaxTimeoutMillis:
		return errors.New("a time limit must be between 1ms and 24h")
	case odd(l.MemoryBytes) || odd(l.MaxMemoryBytes):
		return errors.New("a memory limit must be between 16MiB and 16TiB")
	case l.MaxTimeoutMillis > 0 && l.TimeoutMillis > l.MaxTimeoutMillis:
		return errors.New("the default timeout is above the maximum: change --timeout or --max-timeout too")
	case l.MaxMemoryBytes > 0 && l.MemoryBytes > l.MaxMemoryBytes:
		return errors.New("the default memory is above the maximum: change --memory or --max-memory too")
	}
	return nil
}

// Platforms are the admin's settings for the platform properties of actions. With the zero value, the Bazel front end
// uses its defaults.
type Platforms struct {
	Rows   []PlatformRow // in the order in which they were first set
	Limits PlatformLimits
}

// Code encodes or decodes the value in its canonical form.
func (p *Platforms) Code(c *wire.Coder) {
	wire.Records(c, &p.Rows, MaxPlatformRows)
	p.Limits.Code(c)
}

// RoutesTo reports whether an action can be sent to the given pool by setting a platform property. By default the
// property "Pool" can name any pool. The admin can override that default, or add other such properties, in p.Rows.
func (p *Platforms) RoutesTo(pool string) bool {
	byName := true
	for i := range p.Rows {
		r := &p.Rows[i]
		if r.Means == MeansPool && (r.To == "" || r.To == pool) {
			return true
		}
		byName = byName && !r.Same(&PlatformRow{Name: "Pool", Value: "*"})
	}
	return byName
}

// ChangePlatformRow is the admin's command that sets a row of the platform table. If Remove is set, it removes the row
// with the same name and value instead.
type ChangePlatformRow struct {
	Remove bool
	Row    PlatformRow
}

// Code encodes or decodes the value in its canonical form.
func (m *ChangePlatformRow) Code(c *wire.Coder) { c.Bool(&m.Remove); m.Row.Code(c) }
