package fakefarm

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/proto"

	"gavel/api/action"
	"gavel/cas"
	"gavel/internal/assurance"
)

// Job is what an action does. It writes one file.
type Job struct {
	Name     string
	Tool     string // its program, and so its kind; "cc" if empty
	Takes    time.Duration
	Exit     uint32
	Input    string            // the content of its input file
	Flaky    assurance.Verdict // unless 0, each run has another result, and a row has this verdict
	Clock    bool              // each build has another result, on which its machines agree
	Forged   int               // how many of its first runs are forged
	NoCache  bool
	Lacks    string // unless empty, it makes no output, and its log ends with this note of the worker
	Refused  bool   // the farm does not take its output
	Warns    string // what it prints to standard error
	Garbled  bool   // its first run uploads noise for its encrypted streams
	Test     bool   // it is a test of Please, and its output a report
	Property string // its platform: NAME=VALUE, or several with spaces between

	runs int
}

// Right is the content of a job's output, Forged what a forger claims instead, and Printed its log.
func Right(name string) string   { return "output of " + name }
func Forged(name string) string  { return "forgery of " + name }
func Printed(name string) []byte { return []byte("log of " + name + "\n") }

// Blobs returns the action of a job as Bazel writes it: the action, its command, its input root and its input.
func (j Job) Blobs() [][]byte {
	encode := func(m proto.Message) []byte {
		raw, _ := proto.Marshal(m) // fails only for text that is not UTF-8
		return raw
	}
	input := []byte(cmp.Or(j.Input, "input of "+j.Name))
	root := encode(&repb.Directory{Files: []*repb.FileNode{{Name: "in", Digest: cas.Of(input).Proto()}}})
	c := &repb.Command{Arguments: []string{cmp.Or(j.Tool, "cc"), j.Name}, OutputPaths: []string{"out/" + j.Name}}
	if j.Test {
		c.EnvironmentVariables = []*repb.Command_EnvironmentVariable{{Name: "RESULTS_FILE", Value: "out"}, {Name: "TEST_DIR", Value: "."}}
	}
	var platform *repb.Platform
	for property := range strings.FieldsSeq(j.Property) {
		name, value, _ := strings.Cut(property, "=")
		platform = &repb.Platform{Properties: append(platform.GetProperties(), &repb.Platform_Property{Name: name, Value: value})}
	}
	command := encode(c)
	return [][]byte{encode(&repb.Action{CommandDigest: cas.Of(command).Proto(), InputRootDigest: cas.Of(root).Proto(), DoNotCache: j.NoCache, Platform: platform}), command, root, input}
}

// Upload stores a job as its client would, and returns the name of its action.
func (f *Farm) Upload(j Job) cas.Digest {
	f.change(func() { f.jobs[j.Name] = cmp.Or(f.jobs[j.Name], &j) })
	blobs := j.Blobs()
	for _, raw := range blobs {
		f.Add(raw)
	}
	return cas.Of(blobs[0])
}

// Output returns the content of a result's file.
func (f *Farm) Output(r *repb.ActionResult) string {
	if len(r.GetOutputFiles()) != 1 {
		return fmt.Sprintf("%d files", len(r.GetOutputFiles()))
	}
	raw, err := f.Read(cas.Digest{Hash: r.OutputFiles[0].Digest.Hash, Size: r.OutputFiles[0].Digest.SizeBytes})
	if err != nil {
		return err.Error()
	}
	return string(raw)
}

// readAction returns an action, and its rows or else the action itself.
func (f *Farm) readAction(d cas.Digest) (a *action.Action, rows []*action.Action, err error) {
	var raw, command []byte
	if raw, err = f.Read(d); err == nil {
		d, err = action.CommandDigest(raw)
	}
	if err == nil {
		command, err = f.Read(d)
	}
	if err == nil {
		a, err = action.Decode(raw, command)
	}
	if err != nil || a.Rows() == 0 {
		return a, []*action.Action{a}, err
	}
	rows, err = a.ReadRows(f.Read)
	return a, rows, err
}
