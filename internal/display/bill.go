package display

import (
	"fmt"
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// Bill is the itemised cost of a build in a pool that pays by time. Amounts are micro-credits.
// Each run earns its rate per core-second, times its cores, times its paid time plus a fixed time. The exact formula is
// ⌊Rate · CPUMillis · (FixedMillis + PaidMillis) / 10⁶⌋ + FlatPay.
type Bill struct {
	CPUMillis   int64      `json:"cpu_millis"`   // the CPU share that each run is paid for, in thousandths of a core
	FixedMillis int64      `json:"fixed_millis"` // a flat time that is added to each run's paid time
	Lines       []BillLine `json:"lines"`
	// Others are the remaining payments. Their amounts and the lines' Paid add up to Total.
	Others []BillItem `json:"others,omitempty"`
	Total  int64      `json:"total"` // the amount that the requester paid

	Builder *BuilderRate `json:"-"` // explains the builder's line; nil if the build had no builder
}

// BillItem is a part of a Bill that is not the pay for a run. A negative amount lowers the requester's cost.
type BillItem struct {
	Purpose string `json:"purpose"`        // as the ledger names it, such as priority, risk or supplement
	From    string `json:"from,omitempty"` // set if another account than the requester paid
	To      string `json:"to"`
	Amount  int64  `json:"amount"`
}

// Text says who got the amount, and for what.
func (i BillItem) Text() string {
	switch {
	case i.From != "" && i.Purpose == "failure":
		return "paid to you by " + i.From
	case i.From != "" && isSeatFee(i.Purpose):
		return fmt.Sprintf("the %s fee of %s, paid from the stake of %s", i.Purpose, i.To, i.From)
	case i.From != "":
		return fmt.Sprintf("%s, paid to you by %s", i.Purpose, i.From)
	case i.Purpose == "validator" && i.To == treasuryName:
		return "fees that no validator earned, to the treasury"
	case i.Purpose == "price" && i.To == treasuryName:
		return "the price that the builder did not earn, to the treasury"
	case i.Purpose == "auctioneer":
		return "the auctioneer's fee, to " + i.To
	case i.Purpose == "risk":
		return "the charge for the value at risk, to " + i.To
	}
	return i.Purpose + ", to " + i.To
}

func isSeatFee(purpose string) bool {
	return purpose == "validator" || purpose == "recheck" || purpose == "panel"
}

// These are the names under which a build's escrow and the farm's own account appear in transfers. No other account may
// have them.
const (
	EscrowName   = "escrow"
	treasuryName = "treasury"
)

// BillLine is the part of a Bill for one worker's run of the build.
type BillLine struct {
	Worker string `json:"worker"`
	Role   string `json:"role"` // builder, validator, recheck or panel
	Rate   int64  `json:"rate"` // price of a core-second
	// ForgoneRate is the part of a builder's Rate that pays for the validations which it gives up. The rest is the second price.
	ForgoneRate int64 `json:"forgone_rate,omitempty"`
	// FlatPay is a builder's pay beside its rate: for speed in a score auction, or below 0 if it pays for the work.
	FlatPay int64 `json:"flat_pay,omitempty"`
	// WorkedMillis is the run time that the worker reported. PaidMillis is the time that the worker is paid for, which
	// the farm derives from the other workers' run times and from the run time that the requester declared.
	WorkedMillis int64 `json:"worked_millis"`
	PaidMillis   int64 `json:"paid_millis"`
	// Earned is the result of the formula in Bill, and Paid is the amount that the worker received. They differ
	// after a dispute, at the maximum price, and for builds whose validators vary the environment.
	Earned int64 `json:"earned"`
	Paid   int64 `json:"paid"`
}

// NewBill returns the bill of a settled build that is paid by time, and nil for any other build.
func NewBill(b *gavelv1.Build) *Bill {
	if !PaidByTime(b) || b.State != build.Settled.String() || b.Contest != nil {
		return nil
	}
	bill := &Bill{CPUMillis: b.PaidCpuMillis, FixedMillis: b.FixedMillis, Lines: []BillLine{}, Total: int64(Cost(b)), Builder: BuilderRateOf(b)}
	listed := map[*gavelv1.Transfer]bool{} // a worker may have two attempts in a round, and is paid for one
	for _, a := range slices.Backward(b.Attempts) {
		l := BillLine{Worker: a.Worker, Role: a.Round, Rate: b.ValidatorRate, WorkedMillis: a.WorkedMillis, PaidMillis: a.PaidMillis}
		if a.Round == build.RoundFirst.String() {
			l.Role = "validator"
		}
		purpose := l.Role
		if a.Round == build.RoundFirst.String() && a.Seat == 0 {
			l.Role, l.Rate, purpose = "builder", b.Rate, "price"
			if r := bill.Builder; r != nil {
				l.Rate, l.ForgoneRate, l.FlatPay = int64(r.Rate()), int64(r.Forgone), int64(r.Flat)
			}
		}
		for _, t := range b.Transfers {
			if t.To == a.Worker && t.Purpose == purpose && !listed[t] {
				l.Paid += t.Amount
				listed[t] = true
			}
		}
		earned, err := escrow.Credits(l.Rate).MulDivFloor(bill.CPUMillis*(bill.FixedMillis+l.PaidMillis), 1_000_000)
		l.Earned = int64(earned) + l.FlatPay
		if l.Paid != 0 || err == nil && a.WorkedMillis > 0 {
			bill.Lines = append(bill.Lines, l)
		}
	}
	slices.Reverse(bill.Lines)
	for _, t := range b.Transfers {
		bill.addOther(t, b.RequesterName, listed[t])
	}
	return bill
}

// addOther lists a transfer that changes the requester's cost beyond what the lines show. inLine says that a line has it.
func (b *Bill) addOther(t *gavelv1.Transfer, requester string, inLine bool) {
	switch {
	case t.From == EscrowName && (inLine || t.To == requester), t.To == EscrowName:
	case t.From == EscrowName, t.From == requester && !inLine && t.To != requester:
		b.Others = append(b.Others, BillItem{Purpose: t.Purpose, To: t.To, Amount: t.Amount})
	case t.From != requester && (inLine || t.To == requester):
		b.Others = append(b.Others, BillItem{Purpose: t.Purpose, From: t.From, To: t.To, Amount: -t.Amount})
	}
}

// Product formats the calculation of a line's pay, such as "0.02 × 1 core × (5.012 s + 0.02 s) = 0.10064".
func (b *Bill) Product(l BillLine) string {
	text := fmt.Sprintf("%s × %s × (%s s + %s s)", escrow.Credits(l.Rate), cores(b.CPUMillis), thousandths(l.PaidMillis), thousandths(b.FixedMillis))
	switch flat := escrow.Credits(l.FlatPay); {
	case flat > 0:
		text += " + " + flat.String()
	case flat < 0:
		text += " − " + (-flat).String()
	}
	text += " = " + escrow.Credits(l.Earned).String()
	if l.Paid != l.Earned {
		text += fmt.Sprintf(", paid %s", escrow.Credits(l.Paid))
	}
	return text
}

func thousandths(n int64) string { return (escrow.Credits(n) * escrow.One / 1000).String() }

func cores(cpuMillis int64) string {
	if cpuMillis == 1000 {
		return "1 core"
	}
	return thousandths(cpuMillis) + " cores"
}
