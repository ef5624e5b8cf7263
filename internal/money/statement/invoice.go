package statement

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"gavel/internal/base/userinput"
	"gavel/raftfsm/escrow"
	"gavel/verify/attest"
)

// Invoice contains the totals of a monthly statement. Amounts are micro-credits.
type Invoice struct {
	Cluster   string `json:"cluster"`
	Simulated bool   `json:"simulated"`
	Currency  string `json:"currency"`
	Month     string `json:"month"`
	// Issuer is the id of the account that signs.
	Issuer string `json:"issuer"`
	// Entry is the index of the last log entry that the invoice covers. Chain is the hash chain of the log up to that
	// entry, and Until is the entry's time.
	Entry uint64    `json:"entry"`
	Chain string    `json:"chain"`
	Until time.Time `json:"until"`
	// Complete is true if Until is after the end of the month.
	Complete bool `json:"complete"`
	// All says that Accounts has every account with a balance or a line.
	All      bool      `json:"all_accounts"`
	Lines    int       `json:"lines"`
	Accounts []Account `json:"accounts"`
	Teams    []Team    `json:"teams"`
}

// Account contains the totals of one account in an invoice. Its balances include stake, held credits, the escrow of its
// running builds and the budgets of its CI jobs.
type Account struct {
	ID      string                    `json:"id"`
	Name    string                    `json:"name"`
	Opening escrow.Credits            `json:"opening_balance"`
	Kinds   map[string]escrow.Credits `json:"sums"` // of its lines, by kind
	Closing escrow.Credits            `json:"closing_balance"`
	Usage
	first string // the name at its first line, which earlier releases wrote as Name
}

// Team contains the totals of one team in an invoice. A build counts for the team that its requester was in when the
// build settled.
type Team struct {
	Name string `json:"name"`
	Usage
}

// Usage contains the number, core time and cost of a set of builds.
type Usage struct {
	Builds            int            `json:"builds"`
	CoreMillis        int64          `json:"core_milliseconds"`
	RebuildCoreMillis int64          `json:"rebuild_core_milliseconds"`
	Cost              escrow.Credits `json:"cost"`
}

// The types of an invoice's in-toto statement.
const (
	statementType = "https://in-toto.io/Statement/v1"
	predicateType = "gavel:invoice/v1"
)

type document struct {
	Type          string     `json:"_type"`
	Subject       [1]subject `json:"subject"`
	PredicateType string     `json:"predicateType"`
	Predicate     *Invoice   `json:"predicate"`
}

type subject struct {
	Name   string `json:"name"`
	Digest struct {
		SHA256 string `json:"sha256"`
	} `json:"digest"`
}

// statement returns the document that the issuer signs: an in-toto statement whose subject is the CSV file of the
// lines.
func (v *Invoice) statement(lines []byte) ([]byte, error) {
	d, sum := document{Type: statementType, PredicateType: predicateType, Predicate: v}, sha256.Sum256(lines)
	d.Subject[0].Name, d.Subject[0].Digest.SHA256 = "statement-"+v.Month+".csv", hex.EncodeToString(sum[:])
	return json.MarshalIndent(d, "", " ")
}

// Sign records the signing account in v.Issuer, and returns the signed invoice as a DSSE envelope (the format of signed
// in-toto statements). The signature also covers `lines`, the invoice's CSV file.
func (v *Invoice) Sign(lines []byte, issuer [32]byte, sign func(message []byte) ([]byte, error)) ([]byte, error) {
	v.Issuer = hex.EncodeToString(issuer[:])
	statement, err := v.statement(lines)
	if err != nil {
		return nil, err
	}
	signature, err := sign(attest.Payload(statement))
	if err != nil {
		return nil, fmt.Errorf("signing the invoice: %w", err)
	}
	return attest.Envelope(statement, signature)
}

// Signed is a parsed invoice whose signature and content have not been verified.
type Signed struct {
	*Invoice
	statement, signature []byte
}

// ErrNoInvoice says that a file is something else than an invoice.
var ErrNoInvoice = errors.New("it is not an invoice")

// Read reads an invoice's file, also after an editor has saved or indented it.
func Read(raw []byte) (*Signed, error) {
	var envelope struct {
		Payload    []byte
		Signatures []struct{ Sig []byte }
	}
	var kind struct{ PredicateType string }
	raw, err := userinput.Text(raw)
	if err != nil || json.Unmarshal(raw, &envelope) != nil || json.Unmarshal(envelope.Payload, &kind) != nil || kind.PredicateType != predicateType {
		return nil, ErrNoInvoice
	}
	if n := len(envelope.Signatures); n != 1 {
		return nil, fmt.Errorf("the invoice has %d signatures, want 1", n)
	}
	d := document{Predicate: new(Invoice)}
	decoder := json.NewDecoder(bytes.NewReader(envelope.Payload))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&d); err != nil || d.Predicate == nil {
		return nil, errors.Join(errors.New("the invoice is damaged, or a newer gavel wrote it"), err)
	}
	return &Signed{d.Predicate, envelope.Payload, envelope.Signatures[0].Sig}, nil
}
