package service

import (
	"slices"
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/display"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// send applies a command of a worker.
func (f *farm) send(worker int, kind build.Type, payload wire.Record) {
	f.t.Helper()
	_, err := f.workers[worker].Do(f.t.Context(), kind, payload)
	check(f.t, err)
}

// listed returns a worker's entry in the list of workers.
func (f *farm) listed(worker int) *gavelv1.Worker {
	all, err := f.requester.Farm().Workers(f.t.Context(), &gavelv1.WorkersRequest{})
	check(f.t, err)
	return all.Workers[slices.IndexFunc(all.Workers, func(w *gavelv1.Worker) bool { return w.Name == workerName(worker) })]
}

// Status once counted the workers that offered nothing, and said that a panel decides while every build was refused.
func TestWorkersThatOfferNothingAreSickAndNotCounted(t *testing.T) {
	f := newFarm(t)
	for i := range 3 {
		f.send(i, build.TypeUpdate, &build.Update{})
	}
	a := f.server.Abilities("house")[0]
	if a.CanBuild != display.AbilityNo || a.Domains != 2 || !strings.Contains(a.Why, "3 workers are sick") {
		t.Errorf("with two healthy workers the pool's answer is %v", a)
	}
	info, err := f.requester.Info(t.Context())
	check(t, err)
	if _, domains := f.server.PrivatePool(9); domains != 2 || info.Pools[0].Domains != 2 || info.Pools[0].Workers != 2 || info.Pools[0].Slots != 2 {
		t.Errorf("the private pool has %d domains, and is described as %v", domains, info.Pools[0])
	}
	if sick, well := f.listed(0).Sick, f.listed(3).Sick; sick != "unknown" || well != "" {
		t.Errorf("a worker without platforms is listed with %q, and a healthy one with %q", sick, well)
	}
}

func TestASickWorkerIsNotRemovedAndARemovedOneIsNotSick(t *testing.T) {
	f := newFarm(t)
	f.send(0, build.TypeUpdate, &build.Update{})
	f.send(0, build.TypeHealth, &build.Health{Sickness: build.SickDisk})
	if w := f.listed(0); w.Sick != "disk" {
		t.Errorf("the sick worker is listed as %v", w)
	}
	f.send(0, build.TypeUpdate, &build.Update{Draining: true})
	if w := f.listed(0); w.Sick != "" {
		t.Errorf("the removed worker is listed as %v", w)
	}
}

func TestStatusAndAWaitingBuildNameTheDrainedWorkers(t *testing.T) {
	f := newFarm(t)
	for i := 1; i < f.size(); i++ {
		f.send(i, build.TypeUpdate, &build.Update{Platforms: []string{build.PlatformHost}, Draining: true})
	}
	if a := f.server.Abilities("house")[0]; a.CanBuild != display.Waits || !strings.Contains(a.Why, "workers are drained") {
		t.Errorf("the pool's answer is %v", a)
	}
	f.submit(newProject(t, "source"), "house")
	f.server.FSM.Read(func(st *raftfsm.State) {
		if why := awaitedWorkers(st, st.Live()[0]); len(why) != 1 || !strings.Contains(why[0], "Drained: "+workerName(1)) {
			t.Errorf("the build waits with the reasons %q", why)
		}
	})
}

func TestAbilityWithImagesAndWithoutALeader(t *testing.T) {
	f := newFarm(t)
	for i := range 3 {
		f.send(i, build.TypeUpdate, &build.Update{Platforms: []string{build.PlatformImages}})
	}
	if a := f.server.Abilities("house")[0]; a.CanBuild != display.AbilityNo || !strings.Contains(a.Why, "with an image can begin") {
		t.Errorf("with two workers for builds without an image, the answer is %v", a)
	}
	for i := 3; i < f.size(); i++ {
		f.send(i, build.TypeUpdate, &build.Update{Platforms: []string{build.PlatformHost}, Draining: true})
	}
	if a := f.server.Abilities("house")[0]; a.CanBuild != display.AbilityYes || !slices.Equal(a.Needs, []string{display.NeedsImage}) {
		t.Errorf("with workers that run only images, the answer is %v", a)
	}
	if a := f.server.abilities("house", false)[0]; a.CanBuild != display.AbilityNo || len(a.Needs) > 0 {
		t.Errorf("without a leader the answer is %v", a)
	}
}

// An autoscaler counts a sick machine as running, and would start no other.
func TestSlotsWantedMakeUpForSickWorkers(t *testing.T) {
	f := newFarm(t)
	f.send(0, build.TypeHealth, &build.Health{Sickness: build.SickEngine})
	if n := f.server.SlotsWanted(t.Context())["house"]; n != 0 {
		t.Errorf("a pool without work wants %d slots", n)
	}
	f.submit(newProject(t, "source"), "house")
	withSick := f.server.SlotsWanted(t.Context())["house"]
	f.send(0, build.TypeHealth, &build.Health{})
	if n := f.server.SlotsWanted(t.Context())["house"]; n == 0 || withSick != n+1 {
		t.Errorf("the pool wants %d slots with a sick worker, and %d without", withSick, n)
	}
}
