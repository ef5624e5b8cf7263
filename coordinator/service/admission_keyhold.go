package service

import (
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// After a restore, the farm may serve only its admin and its coordinators; raftfsm.State.KeyHold says for how long.

// keysHeld is the refusal of a key, token or CI job during that time.
const keysHeld = "the farm was restored from a backup, and keys, tokens and CI jobs work only once its admin has confirmed their list: ask the admin to run gavel account admit --confirm"

// RefuseDuringKeyHold returns PermissionDenied until the admin has confirmed the keys of a restored farm.
func (s *Server) RefuseDuringKeyHold() (err error) {
	s.FSM.Read(func(st *raftfsm.State) {
		if st.KeyHold() != nil {
			err = status.Error(codes.PermissionDenied, keysHeld)
		}
	})
	return err
}

func (s *Server) holds(account build.ID) (held bool) {
	s.FSM.Read(func(st *raftfsm.State) { held = st.Holds(account) })
	return held
}

// refuseHeld refuses the command of a held key. A worker gets a code with which it tries again, so it needs no restart.
func refuseHeld(st *raftfsm.State, m *build.Command) build.Outcome {
	if a, opened := st.Account(m.Sender); opened && a.Role == escrow.Worker {
		return build.Refuse(build.CodeNotReady, keysHeld)
	}
	return build.Refuse(build.CodeNotAllowed, keysHeld)
}

// ownAdmission returns the admission that the farm tells an account itself.
func ownAdmission(st *raftfsm.State, account build.ID) string {
	if st.Holds(account) {
		return raftfsm.AdmissionHeld
	}
	return st.Admission(account).String()
}
