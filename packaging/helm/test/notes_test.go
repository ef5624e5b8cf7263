package test

import (
	"fmt"
	"strings"
	"testing"
)

type object = map[string]any

// cluster is what Helm finds in Kubernetes.
type cluster struct {
	upgrade  bool
	keys     object // the annotations of the Secret with the keys; nil if that does not exist
	claim    bool   // the second coordinator has one
	security string // the Pod Security level of the namespace
}

// lookup is the templates' function of that name.
func (c cluster) lookup(_, kind, namespace, name string) (object, error) {
	switch path := kind + " " + namespace + "/" + name; {
	case path == "Secret farm/gavel-keys" && c.keys != nil:
		return object{"metadata": object{"annotations": c.keys}, "data": object{"admin.key": "a2V5"}}, nil
	case path == "PersistentVolumeClaim farm/data-gavel-coordinator-1" && c.claim:
		return object{"metadata": object{"name": name}}, nil
	case path == "Namespace /farm":
		return object{"metadata": object{"labels": object{"pod-security.kubernetes.io/enforce": c.security}}}, nil
	}
	return object{}, nil
}

func TestInstallRefusesBesideTheKeysOfALostFarm(t *testing.T) {
	for name, in := range map[string]cluster{
		"no claims":    {keys: object{}},
		"empty claims": {keys: object{"gavel/lost": "true"}, claim: true},
	} {
		_, err := renderOver(nil, `{}`, in)
		for _, want := range []string{"this farm is lost", "--set restore=true", "delete secret gavel-keys"} {
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%s: got %v, want a refusal with %q", name, err, want)
			}
		}
	}
}

func TestNotesFollowTheFarmThatRuns(t *testing.T) {
	const (
		build, restore   = "gavel submit", "gavel restore -"
		market, noEffect = "THE FARM CANNOT BUILD YET", "has no effect"
		private          = "A build needs three workers"
	)
	running := func(notes object) cluster { return cluster{upgrade: true, claim: true, keys: notes} }
	for name, c := range map[string]struct {
		values     string
		in         cluster
		want, lack []string
	}{
		"a new farm":             {`{}`, cluster{security: "privileged"}, []string{build, private}, []string{"THE FARM", restore, noEffect}},
		"a new farm with prices": {`{private: false}`, cluster{}, []string{market, "--operator OPERATOR"}, []string{private}},
		"too few workers":        {`{autoscaler: {kind: hpa, max: 2}}`, cluster{}, []string{"at most 2", "Raise autoscaler.max"}, nil},
		"refused pods":           {`{autoscaler: {kind: hpa}}`, cluster{security: "baseline"}, []string{"refuses the workers' pods", "enforce=privileged"}, nil},
		"values without prices": {`{}`, running(object{"gavel/prices": "true", "gavel/lacks": "pool default cannot build"}),
			[]string{"founded with prices", "pool default cannot build"}, []string{private}},
		"values with prices":   {`{private: false}`, running(object{"gavel/prices": "false"}), []string{"founded without prices", private}, []string{"THE FARM"}},
		"a farm of 0.8":        {`{private: false}`, running(object{}), []string{"gavel cluster status"}, []string{"THE FARM", noEffect, private}},
		"a restore":            {`{restore: true}`, cluster{keys: object{}}, []string{restore, "--confirm"}, []string{build}},
		"after a restore":      {`{restore: true}`, running(object{"gavel/prices": "false"}), []string{build}, []string{restore}},
		"volumes that stayed":  {`{restore: true}`, cluster{claim: true, keys: object{}}, []string{build}, []string{restore}},
		"lost under a release": {`{}`, running(object{"gavel/lost": "true", "gavel/lacks": "this farm is lost"}), []string{"this farm is lost"}, []string{build}},
	} {
		r, err := renderOver(nil, c.values, c.in)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		for _, words := range c.want {
			if !strings.Contains(r.notes, words) {
				t.Errorf("%s: the notes lack %q:\n%s", name, words, r.notes)
			}
		}
		for _, words := range c.lack {
			if strings.Contains(r.notes, words) {
				t.Errorf("%s: the notes have %q:\n%s", name, words, r.notes)
			}
		}
	}
}
