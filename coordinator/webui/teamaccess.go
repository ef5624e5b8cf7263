package webui

import (
	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/service"
	"gavel/internal/bazel/buildevents"
	"gavel/raftfsm/build"
)

// accessTo returns the user's access to the logs of a teammate's build. If the build cannot be read at the moment, it
// returns no access.
func (w *Window) accessTo(v *visit, b *gavelv1.Build) (a service.LogAccess) {
	if v.Reader.Name == "" || v.owns(b) || !b.House {
		return a
	}
	if found, _ := w.Farm.Find(v.Context(), build.ID(b.Id)); found != nil {
		a, _ = w.Farm.AccessToBuild(v.Context(), v.Reader.Account, found)
	}
	return a
}

// mayRead reports whether the user may see a build's command, log and outputs.
func (w *Window) mayRead(v *visit, b *gavelv1.Build) bool {
	return v.owns(b) || w.accessTo(v, b).Shared
}

// viewerOf returns the account with whose permissions a build's command, console output and output files are read. That
// is the build's requester if the team shares logs, and otherwise the current user. Use it only for digests that the
// build names. Inputs are always read with the user's own permissions.
func (w *Window) viewerOf(v *visit, b *gavelv1.Build) build.ID {
	if w.accessTo(v, b).Shared {
		return build.ID(b.Requester)
	}
	return v.Reader.Account
}

// blobsFor returns the view of the store through which the current user reads the blobs of build b. The view has the
// permissions of b's requester if the team shares its logs, and otherwise the user's own; see viewerOf. A user who is
// not logged in gets no access.
func (w *Window) blobsFor(v *visit, b *gavelv1.Build) blobs {
	if v.Reader.Name == "" {
		return blobs{}
	}
	return blobs{w.Farm.Blobs.View(w.viewerOf(v, b))}
}

// accessToRun returns the user's access to the logs of a teammate's invocation. priced is true if the invocation built
// in a pool with prices, where not even the admin can make a team share logs.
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
	return a, !w.isPrivate()
}

// whyUnread returns the reason why the user cannot see the output of an invocation's actions, or "".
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
