package lineage

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"

	"gavel/raftfsm/escrow"
)

// This file writes REAPI's messages in their canonical form: fields in the order of their numbers, and no field with a
// default value. Every action of gavel is written here, so a client and a check get the same digest.

// staleSeconds is the modification time of a stale input: one second before that of all other inputs.
const staleSeconds = 315_532_800 - 1

// DigestOf returns the digest of a blob.
func DigestOf(raw []byte) Digest {
	return Digest{SHA256: sha256.Sum256(raw), SizeBytes: int64(len(raw))}
}

// message is an encoded protobuf message. Its methods append a field.
type message []byte

func (m message) element(field protowire.Number, content []byte) message {
	return protowire.AppendBytes(protowire.AppendTag(m, field, protowire.BytesType), content)
}

func (m message) text(field protowire.Number, text string) message {
	if text == "" {
		return m
	}
	return m.element(field, []byte(text))
}

func (m message) number(field protowire.Number, n int64) message {
	if n == 0 {
		return m
	}
	return protowire.AppendVarint(protowire.AppendTag(m, field, protowire.VarintType), uint64(n))
}

func (m message) digest(field protowire.Number, d Digest) message {
	return m.element(field, message{}.text(1, hex.EncodeToString(d.SHA256[:])).number(2, d.SizeBytes))
}

func (m message) pair(field protowire.Number, name, value string) message {
	return m.element(field, message{}.text(1, name).text(2, value))
}

// IsUTF8 reports whether all texts of the action are UTF-8, as protobuf demands.
func (r *Recipe) IsUTF8() bool {
	texts := slices.Concat(r.Argv, r.Outputs, r.Reports, []string{r.WorkDir, r.Root, r.Source})
	for _, v := range r.Env {
		texts = append(texts, v.Name, v.Value)
	}
	for _, p := range r.Packages {
		texts = append(texts, p.URL)
	}
	return !slices.ContainsFunc(texts, func(text string) bool { return !utf8.ValidString(text) })
}

// Encode returns the Action and the Command, and sets r.Command.
func (r *Recipe) Encode() (action, command []byte) {
	var c message
	for _, word := range r.Argv {
		c = c.element(1, []byte(word))
	}
	for _, v := range r.Env {
		c = c.pair(2, v.Name, v.Value)
	}
	c = c.text(6, r.WorkDir)
	for _, output := range r.Outputs {
		c = c.element(7, []byte(output))
	}
	r.Command = DigestOf(c)
	timeout := message{}.number(1, r.TimeoutMillis/1000).number(2, r.TimeoutMillis%1000*1_000_000)
	return message{}.digest(1, r.Command).digest(2, r.InputRoot).element(6, timeout).text(9, r.Salt).element(10, r.platform()), c
}

// platform lists the properties, sorted by name. Package api/action says what each means.
func (r *Recipe) platform() (m message) {
	add := func(applies bool, name, value string) {
		if applies {
			m = m.pair(1, name, value)
		}
	}
	number := func(name string, n int64) { add(n != 0, name, strconv.FormatInt(n, 10)) }
	named := func(d Digest) string { return fmt.Sprintf("%x/%d", d.SHA256, d.SizeBytes) }

	add(r.Test, "annex", "reports")
	add(r.Annexed && !r.Test, "annex", "streams")
	add(r.Limits.CPUMillis != 0, "cpus", (escrow.Credits(r.Limits.CPUMillis) * 1000).String()) // exact decimals with six places
	add(r.Beside, "dependencies", named(r.PackageRoot))
	for _, p := range r.Packages {
		add(true, "dependency", p.URL+" "+named(p.Digest))
	}
	number("disk", r.Limits.DiskBytes)
	add(r.LaterInputs, "inputs", "later")
	number("memory", r.Limits.MemoryBytes)
	add(r.Anew, "outputs", "anew")
	add(r.OutputsAtRoot, "paths", "root")
	number("pids", r.Limits.Pids)
	for _, path := range r.Reports {
		add(true, "report", path)
	}
	add(true, "root", r.Root)
	number("rows", r.Rows)
	add(r.OnDisk, "scratch", "disk")
	add(r.Source != "", "source", r.Source)
	return m
}

// Encode sorts the directory's entries by name, and returns the Directory.
func (d *Directory) Encode() []byte {
	byName := func(a, b File) int { return cmp.Compare(a.Path, b.Path) }
	slices.SortFunc(d.Files, byName)
	slices.SortFunc(d.Directories, byName)
	var files, directories, links message
	for _, f := range d.Files {
		if f.Target != "" {
			links = links.pair(3, f.Path, f.Target)
			continue
		}
		node := message{}.text(1, f.Path).digest(2, f.Digest)
		if f.Executable {
			node = node.number(4, 1)
		}
		if f.Stale {
			node = node.element(6, message{}.element(2, message{}.number(1, staleSeconds)))
		}
		files = files.element(1, node)
	}
	for _, sub := range d.Directories {
		directories = directories.element(2, message{}.text(1, sub.Path).digest(2, sub.Digest))
	}
	return slices.Concat(files, directories, links)
}
