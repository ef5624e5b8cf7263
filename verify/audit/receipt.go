package audit

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Receipt is a coordinator's signed statement that a command was applied at an index of the replicated
// log. With a receipt, the sender can prove that a log omits the command.
type Receipt struct {
	Name          string // the file's name, for the report
	CommandDigest [32]byte
	Index         uint64 // 0 if the command was refused before it reached Raft; no log contains such a command
	Code          uint32
	Subject       [32]byte
	Coordinator   [32]byte
	Signature     []byte
}

// receiptFile is a receipt in protobuf's JSON format: bytes are base64, 64-bit integers are decimal
// strings, and zero values are omitted.
type receiptFile struct {
	CommandDigest []byte `json:"commandDigest"`
	Index         uint64 `json:"index,string"`
	Code          uint32 `json:"code"`
	Detail        string `json:"detail"`
	Subject       []byte `json:"subject"`
	Coordinator   []byte `json:"coordinator"`
	Signature     []byte `json:"signature"`
}

// ReadReceipt reads a receipt's JSON file.
func ReadReceipt(name string, raw []byte) (*Receipt, error) {
	var f receiptFile
	if len(raw) > MaxReceiptBytes {
		return nil, fmt.Errorf("reading receipt %s: the file has %d bytes, but the limit is %d", name, len(raw), MaxReceiptBytes)
	}
	if err := json.Unmarshal(raw, &f); err != nil {
		return nil, fmt.Errorf("reading receipt %s: %w", name, err)
	}
	if len(f.Subject) == 0 {
		f.Subject = make([]byte, 32)
	}
	if len(f.CommandDigest) != 32 || len(f.Subject) != 32 || len(f.Coordinator) != 32 || len(f.Signature) == 0 {
		return nil, fmt.Errorf("reading receipt %s: %w", name, errors.New("command digest, subject and coordinator must have 32 bytes each, and there must be a signature"))
	}
	return &Receipt{name, [32]byte(f.CommandDigest), f.Index, f.Code, [32]byte(f.Subject), [32]byte(f.Coordinator), f.Signature}, nil
}

// signed returns the message that the coordinator signed: H("receipt" ‖ cluster ‖
// coordinator ‖ command digest ‖ index ‖ code ‖ subject).
func (r *Receipt) signed(cluster raftfsm.ID) []byte {
	h := wire.NewHasher("receipt").Fixed(cluster).Fixed(r.Coordinator).Fixed(r.CommandDigest).
		U64(r.Index).U64(uint64(r.Code)).Fixed(r.Subject).Sum()
	return h[:]
}

// pendingReceipts holds the receipts that the audit has yet to check. The field `open` is sorted by entry index.
type pendingReceipts struct {
	open  []*Receipt
	later []*Receipt // receipts whose signature is checked last, because the genesis does not list their coordinator
}

// check returns an error unless one of the given coordinators signed the receipt.
func (r *Receipt) check(cluster raftfsm.ID, members []build.Coordinator) error {
	at := build.MemberIndex(members, r.Coordinator)
	if at < 0 || wire.VerifySignature(members[at].Key, r.signed(cluster), r.Signature) != nil {
		return fmt.Errorf("%w: receipt %s is not signed by a coordinator of this cluster", ErrUnusable, r.Name)
	}
	return nil
}

// laterReceipts checks the receipts of coordinators that joined after the genesis. Call it after all rosters are read.
func (a *auditor) laterReceipts() error {
	m, _ := a.membership() // checkRosters reports the error
	var joined []build.Coordinator
	for _, r := range m.Rosters() {
		joined = append(joined, r.Members...)
	}
	for _, r := range a.receipts.later {
		if err := r.check(a.cluster, joined); err != nil {
			return err
		}
	}
	return nil
}

// newReceipts queues the receipts for the audit. It checks a receipt's signature at once if the genesis lists the signer.
func (a *auditor) newReceipts(all []*Receipt) error {
	for _, r := range all {
		if build.MemberIndex(a.genesis.Coordinators, r.Coordinator) < 0 {
			a.receipts.later = append(a.receipts.later, r)
		} else if err := r.check(a.cluster, a.genesis.Coordinators); err != nil {
			return err
		}
		if r.Index == 0 {
			a.report.fallShort("receipt %s says that the command was refused and never logged, so the audit cannot check it: audit without this receipt", r.Name)
			continue
		}
		a.receipts.open = append(a.receipts.open, r)
	}
	slices.SortStableFunc(a.receipts.open, func(x, y *Receipt) int {
		switch {
		case x.Index < y.Index:
			return -1
		case x.Index > y.Index:
			return 1
		}
		return 0
	})
	return nil
}

// checkAgainstEntry checks all open receipts whose index is at most e.Index. Each receipt's command must be in
// the entry with that index, and must have the outcome that the receipt states.
func (s *pendingReceipts) checkAgainstEntry(a *auditor, at uint64, e *raftfsm.Entry) {
	for len(s.open) > 0 && s.open[0].Index < e.Index {
		a.report.deviate(at, "receipt "+s.open[0].Name, fmt.Sprintf("its command at index %d", s.open[0].Index), "no entry with that index")
		s.open = s.open[1:]
	}
	if len(s.open) == 0 || s.open[0].Index != e.Index {
		return
	}
	codes := map[[32]byte]uint32{}
	var batch build.Batch
	if wire.Decode(e.Data, &batch) == nil {
		for i := range min(len(batch.Commands), len(e.Codes)) {
			codes[sha256.Sum256(wire.Encode(&batch.Commands[i]))] = e.Codes[i]
		}
	}
	for len(s.open) > 0 && s.open[0].Index == e.Index {
		r := s.open[0]
		s.open = s.open[1:]
		code, there := codes[r.CommandDigest]
		switch {
		case !there:
			a.report.deviate(at, "receipt "+r.Name, fmt.Sprintf("its command %x in entry %d", r.CommandDigest[:8], e.Index), "it is missing")
		case code != r.Code:
			a.report.deviate(at, "receipt "+r.Name, outcome(r.Code), outcome(code))
		default:
			a.report.Receipts++
		}
	}
}

// reportUnpublished leaves the audit unconfirmed for each receipt whose entry is not published yet.
func (s *pendingReceipts) reportUnpublished(a *auditor) {
	for _, r := range s.open {
		a.report.fallShort("receipt %s is for index %d, but the published entries end at index %d: audit again later", r.Name, r.Index, a.index)
	}
}
