package sim

import (
	"fmt"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/proof/lineage"
)

// This file removes each part of a refused file's evidence in turn: each file, and each field and each element of a proof.
// Whoever hands over the evidence can do that, so it must gain nothing.

// partRemoved is the column of these questions in the tally.
const partRemoved = "a part removed"

// refusedDemands returns the demands that the first step misses.
func (s *scene) refusedDemands() []demands {
	return slices.DeleteFunc(s.allDemands(), func(d demands) bool { return d.met })
}

// evidenceOf returns the file or directory that a sender hands over for a form, or "".
func (x exhibits) evidenceOf(f form) string {
	switch f {
	case formProof, formPageOfProof:
		return x.proof
	case formProofSource:
		return x.proofOfCommit
	case formBundle, formBundleSource, formPageOfBundle:
		return filepath.Dir(x.bundle)
	case formBundleOfRun, formRunSource:
		return filepath.Dir(x.bundleOfRun)
	case formFolder:
		return x.folder
	}
	return ""
}

// askWithPartsRemoved asks each form that refuses the whole evidence. A form with the commit must not give a better status
// for less. Another form may pass, if its first line says what it has not seen.
func (s *scene) askWithPartsRemoved(x exhibits, d demands) {
	forms := s.forms()
	switch {
	case testing.Short() && d.met:
		forms = []form{formProofSource}
	case testing.Short():
		forms = []form{formBundle}
	}
	for _, f := range forms {
		if x.evidenceOf(f) == "" || d.policy != "" && f.isPage() {
			continue
		}
		whole := s.askForm(f, x, d)
		if whole.passes {
			continue
		}
		for name := range withoutEachPart(x.evidenceOf(f)) {
			r := s.askForm(f, x, d)
			s.tally.count(partRemoved, checker(f), true, r.passes)
			switch {
			case f.hasCommit() && merit(r) > merit(whole):
				s.t.Errorf("%v: without %s, the form %q has a better status than %d\n%s", s.episode, name, f, whole.status, r.text)
			case r.passes && !saysWhatItLacks(r):
				s.t.Errorf("%v: without %s, the form %q passes, and does not say what it has not seen\n%s", s.episode, name, f, r.text)
			}
		}
	}
}

// merit orders the statuses of a check. Genuine evidence that is too little ranks above evidence that is wrong.
func merit(r reply) int {
	return slices.Index([]int{client.ExitUnverified, client.ExitDone}, r.status)
}

// withoutEachPart removes one part of the evidence at a path, yields its name, and puts it back.
func withoutEachPart(evidence string) iter.Seq[string] {
	return func(yield func(string) bool) {
		must(0, filepath.WalkDir(evidence, func(path string, entry fs.DirEntry, err error) error {
			if err != nil || !entry.Type().IsRegular() {
				return err
			}
			whole, mode := must(os.ReadFile(path)), must(entry.Info()).Mode()
			must(0, os.Remove(path))
			more := yield(entry.Name())
			if strings.HasSuffix(path, ".proof") {
				p := must(lineage.Decode(whole))
				eachRemoval(reflect.ValueOf(p), entry.Name(), func(name string) {
					less := *p
					less.Trim()                                                // a check refuses a blob that nothing needs
					if raw, err := lineage.Encode(&less); err == nil && more { // no file can lack some fields
						must(0, os.WriteFile(path, raw, mode))
						more = yield(name)
					}
				})
			}
			must(0, os.WriteFile(path, whole, mode))
			if !more {
				return fs.SkipAll
			}
			return nil
		}))
	}
}

// eachRemoval calls try once for each text, record and element below v, while that one is removed. So it finds a new field by itself.
func eachRemoval(v reflect.Value, name string, try func(name string)) {
	tryWith := func(less reflect.Value, name string) {
		whole := reflect.ValueOf(v.Interface())
		v.Set(less)
		try(name)
		v.Set(whole)
	}
	switch kind := v.Kind(); {
	case v.IsZero():
	case kind == reflect.Pointer:
		if v.CanSet() {
			tryWith(reflect.Zero(v.Type()), name)
		}
		eachRemoval(v.Elem(), name, try)
	case kind == reflect.Struct:
		for i := range v.NumField() {
			eachRemoval(v.Field(i), name+"."+v.Type().Field(i).Name, try)
		}
	case kind == reflect.String, v.Type() == reflect.TypeFor[[]byte]():
		if v.Len() > 0 {
			tryWith(reflect.Zero(v.Type()), name)
		}
	case kind == reflect.Slice:
		if v.Len() > 1 {
			tryWith(reflect.Zero(v.Type()), name)
		}
		for i := range v.Len() {
			element := fmt.Sprintf("%s[%d]", name, i)
			tryWith(reflect.AppendSlice(v.Slice3(0, i, i), v.Slice(i+1, v.Len())), element)
			if v.Index(i).Kind() == reflect.Struct {
				eachRemoval(v.Index(i), element, try)
			}
		}
	}
}
