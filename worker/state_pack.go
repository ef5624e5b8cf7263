package worker

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"gavel/cas"
	"gavel/internal/protocol/sideoutputs"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// pack is the file format of a stored result. A small result is stored as a single pack file. A large result is a
// directory with a pack file and the blobs that are not in the pack.
type pack struct {
	Manifest, Annex, Times []byte // encoded; the last two may be empty
	Contents               [][]byte
	Log                    []byte
	Logged                 bool // the pack ends with Log; never before data format 14
}

func (r *pack) Code(c *wire.Coder) {
	part := func(c *wire.Coder, v *[]byte) { c.View(v, 2*build.MaxManifestBytes) }
	part(c, &r.Manifest)
	part(c, &r.Annex)
	part(c, &r.Times)
	wire.List(c, &r.Contents, 2*build.MaxOutputs, part)
	if r.Logged = c.More(r.Logged); r.Logged {
		part(c, &r.Log)
	}
}

// store saves the result at the path `place`. A small result is packed into one file, and a large result's directory is
// moved there. Nothing is synced. The caller removes the files that remain in p.dir.
func (p localResult) store(place string) error {
	r := pack{Manifest: p.manifest.Bytes(), Annex: p.encodedAnnex(), Times: p.times.encode(), Log: p.log, Logged: p.logged}
	var onDisk []resultBlob
	var cost int64
	for _, b := range p.blobs() {
		if raw, has := p.small[b.digest]; has {
			r.Contents = append(r.Contents, raw)
		} else {
			onDisk, cost = append(onDisk, b), cost+b.digest.Size+packedFileBytes
		}
	}
	if err := os.RemoveAll(place); err != nil {
		return err
	}
	if cost > packedBytes || r.add(p, onDisk) != nil { // a recheck lacks the files of the rows that it did not run
		if err := os.WriteFile(filepath.Join(p.dir, packName), wire.Encode(&r), 0o600); err != nil {
			return err
		}
		return os.Rename(p.dir, place)
	}
	return os.WriteFile(place, wire.Encode(&r), 0o600)
}

// add copies blobs of a result into the pack.
func (r *pack) add(from localResult, blobs []resultBlob) error {
	for _, b := range blobs {
		raw, err := from.read(b)
		if err != nil {
			return err
		}
		r.Contents = append(r.Contents, raw)
	}
	return nil
}

// readResult reads an assignment's kept result.
func (k *keptResults) readResult(assignment build.ID) (localResult, error) {
	var r pack
	file, dir := k.path(assignment), ""
	if info, err := os.Stat(file); err == nil && info.IsDir() {
		file, dir = filepath.Join(file, packName), file
	}
	raw, err := os.ReadFile(file)
	if err == nil {
		err = wire.Decode(raw, &r)
	} else if dir != "" && errors.Is(err, fs.ErrNotExist) {
		err = r.readParts(dir)
	}
	if err != nil {
		return localResult{}, fmt.Errorf("reading the kept result: %w", err)
	}
	return r.localResult(dir)
}

// readParts reads a stored result in the layout of data format 11 or older. That layout has the separate files
// "manifest", "annex" and "times" in dir.
func (r *pack) readParts(dir string) (err error) {
	r.Times, _ = os.ReadFile(filepath.Join(dir, "times")) // see decodeRowTimes
	if r.Annex, err = os.ReadFile(filepath.Join(dir, "annex")); err == nil || errors.Is(err, fs.ErrNotExist) {
		r.Manifest, err = os.ReadFile(filepath.Join(dir, "manifest"))
	}
	return err
}

func (r *pack) localResult(dir string) (p localResult, err error) {
	p = localResult{manifest: new(build.Manifest), times: decodeRowTimes(r.Times), small: contents{}, dir: dir, log: r.Log, logged: r.Logged}
	for _, raw := range r.Contents {
		p.small[cas.Of(raw)] = raw
	}
	if err := wire.Decode(r.Manifest, p.manifest); err != nil {
		return p, fmt.Errorf("reading the kept manifest: %w", err)
	}
	if len(r.Annex) > 0 {
		p.annex, err = sideoutputs.Decode(r.Annex)
	}
	return p, err
}
