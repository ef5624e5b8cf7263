package window

import (
	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/service"
	"gavel/internal/reapi/buildevents"
	"gavel/raftfsm/build"
)

// accessTo returns what the reader may see of a colleague's build. A build that cannot be read now gives no access.
func (w *Window) accessTo(v *visit, b *gavelv1.Build) (a service.LogAccess) {
	if v.Reader.Name == "" || v.owns(b) || !b.House {
		return a
	}
	if found, _ := w.Farm.Find(v.Context(), build.ID(b.Id)); found != nil {
		a, _ = w.Farm.AccessToBuild(v.Context(), v.Reader.Account, found)
	}
	return a
}

// reads reports whether the reader may see a build's command, log and outputs.
func (w *Window) reads(v *visit, b *gavelv1.Build) bool { return v.owns(b) || w.accessTo(v, b).Shared }

// viewerOf returns the account as which a build's command, streams and outputs are read: its requester if the team
// shares logs, and else the reader. Use it only for digests that the build names. Inputs are always read as the reader.
func (w *Window) viewerOf(v *visit, b *gavelv1.Build) build.ID {
	if w.accessTo(v, b).Shared {
		return build.ID(b.Requester)
	}
	return v.Reader.Account
}

// blobsFor returns the store as viewerOf sees it.
func (w *Window) blobsFor(v *visit, b *gavelv1.Build) blobs {
	if v.Reader.Name == "" {
		return blobs{}
	}
	return blobs{w.Farm.Blobs.View(w.viewerOf(v, b))}
}

// accessToRun returns what the reader may see of a colleague's invocation. If the invocation built in a pool with
// prices, no command of the admin would help, and priced is true.
func (w *Window) accessToRun(v *visit, r *run) (a service.LogAccess, priced bool) {
	a = w.Farm.AccessTo(v.Reader.Account, r.Account, r.Rule)
	for _, n := range r.Actions {
		if n.Build != nil {
			if b := w.buildOfNote(v, n); b != nil {
				return a, !b.House
			}
			break
		}
	}
	return a, !w.private()
}

// whyUnread says why the reader does not see what a run's actions printed, or returns "".
func (w *Window) whyUnread(v *visit, r *run) string {
	if r.Account != v.Reader.Account {
		switch a, priced := w.accessToRun(v, r); {
		case priced:
			return "Only " + r.Name + " sees what actions printed in a pool with prices. To see it, " + w.howToLogIn()
		case !a.Shared:
			return "Only " + r.Name + " sees what the actions printed. " + a.Advice
		}
	}
	if v.Reader.logKey == nil {
		return "This login shows no logs, because it has withheld its key (--no-logs)."
	}
	return ""
}

// console returns Bazel's console output, or the reason why the reader cannot see it.
func (w *Window) console(v *visit, r *run) (text []byte, whyNot string) {
	key, closed := v.Reader.logKey, "The log key of this login does not decrypt the console."
	if len(r.Console) == 0 {
		return nil, "Bazel has sent no console. It needs --bes_backend for that. After that address was unreachable, Bazel may send nothing for some minutes."
	}
	if r.Account != v.Reader.Account {
		a, priced := w.accessToRun(v, r)
		key, closed = nil, "The console is as private as logs, so only "+r.Name+" sees it. "
		if !priced && a.Shared {
			closed = "Only " + r.Name + " sees this console. The team did not share its logs then, or the proxy is of an earlier release."
		} else if !priced {
			closed += a.Advice
		}
		if !a.Shared {
			return nil, closed
		}
	}
	if v.Reader.logKey == nil {
		return nil, "The console is encrypted, and this login has withheld its key (--no-logs)."
	}
	text, err := buildevents.OpenConsole(key, r.ID, r.Console)
	if err != nil {
		return nil, closed
	}
	return text, ""
}
