package sim

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"

	"gavel/api"
	"gavel/api/client"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// playWeakerBuilds tries to give a request a build with fewer validators than it demands. The weaker build is first one
// that the request could join, and then a next try of the request.
func (w *world) playWeakerBuilds() {
	s := w.newScene(hiding{name: "a weaker build for a request", output: "job"})
	s.newClone()
	writeFile("job.c", fmt.Sprint("job.c@", s.number))
	submit := func(validators int) string {
		said := s.mustRun("submit", "--json", "--detach", "--cache", "--validators", fmt.Sprint(validators), "--key", s.key, "--pool", s.pool,
			"--output", "job", ".", "--", "cook", "job", "job.c")
		var r client.Report
		must(0, json.Unmarshal(said.stdout, &r))
		return r.Build
	}
	weak := submit(weakValidators)
	strong := submit(strongValidators)
	if repeated := submit(strongValidators); strong == weak || repeated != strong {
		s.t.Errorf("%v: the weaker build is %s, and the two stronger requests have %s and %s", s.episode, weak, strong, repeated)
	}
	s.settle()

	farm := s.connect(s.key)
	defer farm.Close()
	var try build.Submit
	s.farm.nodes[0].machine().Read(func(st *raftfsm.State) {
		passed, _ := st.Build(build.ID(must(hex.DecodeString(strong))))
		try.Terms = passed.Terms
		try.Terms.Replaces = passed.ID
	})
	try.Terms.Validators = weakValidators
	_, err := farm.Do(s.ctx, build.TypeSubmit, &try)
	if refused, ok := errors.AsType[*api.RefusedError](err); !ok || refused.Code != build.CodeWrongState {
		s.t.Errorf("%v: a weaker try of a build that has passed gets the answer %v", s.episode, err)
	}
	s.settle()
	if r := s.gavel("verify", strong, "--validators", fmt.Sprint(strongValidators), "--key", s.key); !r.passes {
		s.t.Errorf("%v: the request's id leads to a weaker build\n%s", s.episode, r.text)
	}
}
