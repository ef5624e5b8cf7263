package lineage

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"gavel/raftfsm/escrow"
	"gavel/verify/attest"
)

// This file reads REAPI's messages (remote_execution.proto, v2) without their generated code, which is too large for
// a browser. It refuses a single field that is given twice, because other readers would merge the two.

// Digest names a blob or a file.
type Digest = attest.Digest

// Recipe is a parsed REAPI action, which describes the command to run and its inputs.
type Recipe struct {
	Command, InputRoot Digest
	Root               string // "host" or an image's config digest
	Source             string // git+URL@COMMIT if the requester says that the inputs are that commit's tree
	Resources
	// Packages lists the packages that were fetched for a lock file. Beside is true if the input root consists of the
	// directories attest.SourceDir and attest.DependenciesDir. PackageRoot is then the second of them.
	Packages    []attest.Dependency
	Beside      bool
	PackageRoot Digest
	// Reports are the paths that the command may write besides its outputs. Nobody compares them.
	Reports       []string
	OutputsAtRoot bool // outputs are relative to the input root, not to WorkDir
	Test          bool // only the exit status is compared
	Withheld      bool // the requester keeps the command and its variables out of all that is published
	Salt          string
	Rows          int64 // of a shift
	// These fields are as in package api/action.
	Annexed, Anew, LaterInputs bool

	// The fields of this group come from the action's command. ParseAction leaves them empty.
	Argv    []string
	Env     []attest.EnvVar
	WorkDir string
	Outputs []string
}

// Resources are the time and the space that an action may use.
type Resources struct {
	TimeoutMillis int64
	Limits        attest.Limits
	OnDisk        bool
}

// Directory is one directory of a step's inputs. The Path of each entry is only its base name.
type Directory struct {
	Files       []File // and symbolic links
	Directories []File
}

// File is an input of a step.
type File struct {
	Path string
	Digest
	Executable bool
	Target     string // of a symbolic link, which has no digest
	Stale      bool   // the file is older than the other inputs, so that make builds it again; only Encode reads this
}

// field is one field of a protobuf message. Its value is in data or in number, depending on its wire type.
type field struct {
	protowire.Number
	data   []byte
	number uint64
}

// scanFields calls visit for each field of a protobuf message. single is a bit mask of the field numbers that must not occur
// twice.
func scanFields(raw []byte, single uint64, visit func(field) error) error {
	var seen uint64
	for len(raw) > 0 {
		number, kind, n := protowire.ConsumeTag(raw)
		if n < 0 {
			return protowire.ParseError(n)
		}
		f, rest := field{Number: number}, raw[n:]
		switch kind {
		case protowire.BytesType:
			f.data, n = protowire.ConsumeBytes(rest)
		case protowire.VarintType:
			f.number, n = protowire.ConsumeVarint(rest)
		default:
			return fmt.Errorf("field %d has the unsupported wire type %d", number, kind)
		}
		if n < 0 {
			return protowire.ParseError(n)
		}
		if seen&single&(1<<number) != 0 {
			return fmt.Errorf("field %d is given twice", number)
		}
		seen, raw = seen|1<<number, rest[n:]
		if err := visit(f); err != nil {
			return err
		}
	}
	return nil
}

// parsePair returns the fields 1 and 2 of a protobuf message. Neither field may occur twice.
func parsePair(raw []byte) (first, second field, err error) {
	err = scanFields(raw, 1<<1|1<<2, func(f field) error {
		switch f.Number {
		case 1:
			first = f
		case 2:
			second = f
		}
		return nil
	})
	return first, second, err
}

func parseDigest(raw []byte) (Digest, error) {
	hash, size, err := parsePair(raw)
	if err != nil {
		return Digest{}, err
	}
	return digestOf(hash.data, int64(size.number))
}

func digestOf(hash []byte, size int64) (d Digest, err error) {
	if len(hash) != 2*len(d.SHA256) || size < 0 {
		return d, errors.New("a digest has an invalid SHA-256 hash or a negative size")
	}
	d.SizeBytes = size
	_, err = hex.Decode(d.SHA256[:], hash)
	return d, err
}

// ParseAction reads an Action of the farm. Blobs.Recipe adds its command.
func ParseAction(raw []byte) (*Recipe, error) {
	r := new(Recipe)
	err := scanFields(raw, 1<<1|1<<2|1<<9|1<<10, func(f field) (err error) {
		switch f.Number {
		case 1:
			r.Command, err = parseDigest(f.data)
		case 2:
			r.InputRoot, err = parseDigest(f.data)
		case 6:
			var seconds, nanos field
			seconds, nanos, err = parsePair(f.data)
			r.TimeoutMillis = int64(seconds.number*1000 + nanos.number/1_000_000)
		case 9:
			r.Salt = string(f.data)
			r.Withheld = strings.HasPrefix(r.Salt, withheldSalt)
		case 10:
			err = r.readPlatform(f.data)
		}
		return err
	})
	if err == nil && (r.Command.SHA256 == Sum{} || r.InputRoot.SHA256 == Sum{}) {
		err = errors.New("its command digest or input root digest is missing")
	}
	if err != nil {
		return nil, fmt.Errorf("reading an action: %w", err)
	}
	return r, nil
}

// readPlatform reads the properties that api/action writes.
func (r *Recipe) readPlatform(raw []byte) error {
	return scanFields(raw, 0, func(property field) error {
		if property.Number != 1 {
			return nil
		}
		name, value, err := parsePair(property.data)
		text := string(value.data)
		number, _ := strconv.ParseInt(text, 10, 64) // workers refuse a malformed limit
		switch string(name.data) {
		case "root":
			r.Root = text
		case "source":
			r.Source = text
		case "paths":
			r.OutputsAtRoot = text == "root"
		case "annex":
			r.Annexed = true
			r.Test = text == "reports"
		case "outputs":
			r.Anew = true
		case "inputs":
			r.LaterInputs = true
		case "scratch":
			r.OnDisk = true
		case "memory":
			r.Limits.MemoryBytes = number
		case "disk":
			r.Limits.DiskBytes = number
		case "pids":
			r.Limits.Pids = number
		case "cpus":
			micro, _ := escrow.Parse(text)
			r.Limits.CPUMillis = int64(micro / 1000)
		case "report":
			r.Reports = append(r.Reports, text)
		case "rows":
			r.Rows = max(1, number)
		case "dependencies":
			r.Beside = true
			r.PackageRoot, _ = parseNamed(text) // workers refuse a malformed one
		case "dependency":
			err = errors.Join(err, r.readPackage(text))
		}
		return err
	})
}

// readPackage reads "URL HASH/SIZE".
func (r *Recipe) readPackage(text string) error {
	url, digest, _ := strings.Cut(text, " ")
	d, err := parseNamed(digest)
	if err != nil {
		return fmt.Errorf("the package %.200q: %w", text, err)
	}
	r.Packages = append(r.Packages, attest.Dependency{URL: url, Digest: d})
	return nil
}

// parseNamed reads "HASH/SIZE".
func parseNamed(text string) (Digest, error) {
	hash, number, _ := strings.Cut(text, "/")
	size, err := strconv.ParseInt(number, 10, 64)
	if err != nil {
		return Digest{}, errors.New("a digest has no size")
	}
	return digestOf([]byte(hash), size)
}

func (r *Recipe) readCommand(raw []byte) error {
	var older []string // clients of REAPI 2.0 list files and directories apart
	placed := r.Root != ""
	err := scanFields(raw, 1<<5|1<<6, func(f field) error {
		switch f.Number {
		case 1:
			r.Argv = append(r.Argv, string(f.data))
		case 2:
			name, value, err := parsePair(f.data)
			r.Env = append(r.Env, attest.EnvVar{Name: string(name.data), Value: string(value.data)})
			return err
		case 3, 4:
			older = append(older, string(f.data))
		case 5:
			if !placed {
				return r.readPlatform(f.data)
			}
		case 6:
			r.WorkDir = string(f.data)
		case 7:
			r.Outputs = append(r.Outputs, string(f.data))
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("reading a command: %w", err)
	}
	if r.Outputs == nil {
		r.Outputs = older
	}
	return nil
}

// ParseDirectory reads a Directory.
func ParseDirectory(raw []byte) (*Directory, error) {
	d := new(Directory)
	err := scanFields(raw, 0, func(node field) error {
		if node.Number > 3 {
			return nil
		}
		entry, err := parseNode(node.data, node.Number == 3)
		if node.Number == 2 {
			d.Directories = append(d.Directories, entry)
		} else {
			d.Files = append(d.Files, entry)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("reading a directory: %w", err)
	}
	return d, nil
}

// parseNode reads a FileNode, a DirectoryNode or a SymlinkNode.
func parseNode(raw []byte, link bool) (entry File, err error) {
	err = scanFields(raw, 1<<1|1<<2, func(f field) (err error) {
		switch {
		case f.Number == 1:
			entry.Path = string(f.data)
		case f.Number == 2 && link:
			entry.Target = string(f.data)
		case f.Number == 2:
			entry.Digest, err = parseDigest(f.data)
		case f.Number == 4 && !link:
			entry.Executable = f.number != 0
		}
		return err
	})
	switch name := entry.Path; {
	case err != nil:
	case name == "" || name == "." || name == ".." || strings.ContainsAny(name, "/\x00"):
		err = fmt.Errorf("an entry has the invalid name %.80q", name)
	case entry.Target == "" && entry.SHA256 == Sum{}:
		err = fmt.Errorf("the entry %.80q has no digest and no target", name)
	}
	return entry, err
}
