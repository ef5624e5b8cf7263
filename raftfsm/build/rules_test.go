package build

import (
	"encoding/hex"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"gavel/raftfsm/wire"
)

// Rules 9 are released as draft 11, and rules 10 to 14 as draft 3. A released farm stores these bytes and its coordinators have
// signed them, so a program with other bytes cannot open the farm. Never change the expected values: add a version.
func TestReleasedRulesKeepTheirBytes(t *testing.T) {
	rules, ten, eleven, twelve, thirteen, fourteen := Rules(9), Rules(10), Rules(11), Rules(12), Rules(13), Rules(14)
	for _, c := range []struct {
		what string
		got  []byte
		want string
	}{
		{"the stored number", wire.Encode(&rules), "00000009" + "0000000b"},
		{"the command that switches to them", wire.Encode(&SetRules{Rules: rules, Reason: "r"}), "00000009" + "00000000" + "0000000172" + "0000000b"},
		{"the statement that coordinators sign", RulesBytes(ID{1}, rules), "42a35e409a278f23454de5d848357e8a56a679951cbca08999d7f527c8330722"},
		{"the stored number of rules 10", wire.Encode(&ten), "0000000a" + "00000003"},
		{"the command that switches to rules 10", wire.Encode(&SetRules{Rules: ten, Reason: "r", LeaseMillis: 0x2000}), "0000000a" + "00000000" + "0000000172" + "0000000000002000" + "00000003"},
		{"the statement about rules 10", RulesBytes(ID{1}, ten), "4a718ce6594649578600faa390e5af15f713044d0b5990c5faea880cf6065748"},
		{"the stored number of rules 11", wire.Encode(&eleven), "0000000b" + "00000003"},
		{"the command that switches to rules 11", wire.Encode(&SetRules{Rules: eleven, Reason: "r", LeaseMillis: 0x2000}), "0000000b" + "00000000" + "0000000172" + "0000000000002000" + "00000003"},
		{"the statement about rules 11", RulesBytes(ID{1}, eleven), "5553f85c48249e6850c19811f8f672d7bc5ad0c28b7c81effafbbb0e6643c3c7"},
		{"the stored number of rules 12", wire.Encode(&twelve), "0000000c" + "00000003"},
		{"the command that switches to rules 12", wire.Encode(&SetRules{Rules: twelve, Reason: "r", LeaseMillis: 0x2000}), "0000000c" + "00000000" + "0000000172" + "0000000000002000" + "00000003"},
		{"the statement about rules 12", RulesBytes(ID{1}, twelve), "d00d0712deceb96fedc1b719898477f9cd55ed4d3a22967ca31b07dbdf794c92"},
		{"the stored number of rules 13", wire.Encode(&thirteen), "0000000d" + "00000003"},
		{"the command that switches to rules 13", wire.Encode(&SetRules{Rules: thirteen, Reason: "r", LeaseMillis: 0x2000}), "0000000d" + "00000000" + "0000000172" + "0000000000002000" + "00000003"},
		{"the statement about rules 13", RulesBytes(ID{1}, thirteen), "fbd8f6da17ea0289fce33bdefd5b5846aee33ce941b5be52dd7f26f6cd16d2a9"},
		{"the stored number of rules 14", wire.Encode(&fourteen), "0000000e" + "00000003"},
		{"the command that switches to rules 14", wire.Encode(&SetRules{Rules: fourteen, Reason: "r", LeaseMillis: 0x2000}), "0000000e" + "00000000" + "0000000172" + "0000000000002000" + "00000003"},
		{"the statement about rules 14", RulesBytes(ID{1}, fourteen), "b81b15a90917ff3675a53b59fa25207ec6660f03eae2886b7f60f40dd461984a"},
	} {
		if got := hex.EncodeToString(c.got); got != c.want {
			t.Errorf("%s is %s, want %s", c.what, got, c.want)
		}
	}
}

// rules9 are the names of all rules that version 9 has, in the order of their table.
const rules9 = `
	NumberStored LimitsDoNotVote GuiltNeedsRepeat OddResultFined ConfirmedResultPaid SecondStatementForm LaterInputs PackagesListed
	InvitedBidders BuildInParts HeldStakeCounts StakeWidelyHeld LimitedRunsSetAside RequesterAlwaysPays FineGrowsWithValidators
	UploadIsWork Supplements EmptyAuctionCosts StakeLimit LeasedValidateForAll LeasesLeaveWorkers GoingPrice LeaseNeedsService
	AskBondKept Kinds LeastStake LotteryPaysBuilder LimitAlwaysValidated LateAsks DefaulterLeftOut CancelRunning Newcomers
	MembersChange OldGroupsGoOn BidHoldsNothing AskBondsFreeStake SeatsLeaveHalf DebtEndsWithdrawal Ceiling OverdueMoves
	CancelPaysValidators HalfStake LateBidFined KeptBackValidated FinesPayDispute LeasedLimitFined LeasedDefaulterLeftOut ToolsStamped
	CacheKnowsTools HostsNamed FailedRowsLeftOut NeverContradicted MajorityDecides Suspension MeteredByFarmTime IdleRebuilds
	DirectBuilder RowsCompared StandingOrders Annex TestsOnce Platforms Teams JobsProven DeclaredSize PoolSettings Rates SeatsBeside
	BiddingWaits EqualChance NegativePrices FreeWorkerFirst SpareCapacity SaltedOutputs Treasurer LeaseDeposits Resale Attendance
	BuildsAwaitWorkers NewcomersValidate Recovery HigherBounds SettledListsGo WarmBuilds BuildsOnce`

// rules10 are the same for version 10.
const rules10 = rules9 + `
	GenesisEnvelope SilentTriedAgain LastUploaderWaits WorkerTimeout Retention OneClass PoolsChange FinesFollowPay SpeedPromised`

// rules11 are the same for version 11.
const rules11 = rules10 + `
	TeamLogs AnswersRecorded JumpsEndNothing BranchesStored Room Overpaid OneProfile QuietTime Shortlist`

// rules12 are the same for version 12.
const rules12 = rules11 + `
	OddsKept RequestsRecorded Health GaveUpLast EarlyClose LotsOnlyIfNeeded JointAnswers`

// rules13 are the same for version 13.
const rules13 = rules12 + `
	ThirdTranscript MachineSizes EarlierRunsAwaited RemainingAsked SharedDissent SizedCeiling DearBidsInform LimitsNotCached
	QueueFollowsProfile SecondProfile AccountsTakeTurns DrainedAwaited Architectures JobsShareCache`

// rules14 are the same for version 14.
const rules14 = rules13 + `
	FourthTranscript SpotRate Tries Joins GrantsWithBlobs InvitationsListed FlakyWithoutPanel JoinKeepsRecord`

// A rule that is added to a released version, or taken from it, changes how the logs of released farms replay.
func TestReleasedRulesKeepTheirRules(t *testing.T) {
	table, err := os.ReadFile("rules.go")
	if err != nil {
		t.Fatal(err)
	}
	versions := map[string]Rules{}
	for _, m := range regexp.MustCompile(`(Rules\w+) +Rules = (\d+)`).FindAllStringSubmatch(string(table), -1) {
		n, _ := strconv.Atoi(m[2]) // the pattern admits only digits
		versions[m[1]] = Rules(n)
	}
	for rules, released := range map[Rules]string{9: rules9, 10: rules10, 11: rules11, 12: rules12, 13: rules13, 14: rules14} {
		var got []string
		for _, m := range regexp.MustCompile(`\tRule(\w+) += Rule\((\w+)\)`).FindAllStringSubmatch(string(table), -1) {
			if rules.Has(Rule(versions[m[2]])) {
				got = append(got, m[1])
			}
		}
		if want := strings.Fields(released); !slices.Equal(got, want) {
			t.Errorf("rules %d have\n%q\nand were released with\n%q", rules, got, want)
		}
	}
}
