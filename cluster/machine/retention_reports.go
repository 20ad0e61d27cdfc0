package machine

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"

	"strongroom.internal/cluster/account"
)

// levelCopyReports is the feature level from which keepers report on their whole copies of the log.
const levelCopyReports = 8

// CopyState is a verdict on a keeper's copy of the log. It is empty if the keeper has never reported.
type CopyState string

// The verdicts on a copy, the worst first.
const (
	CopyUnverified CopyState = "unverified" // the keeper's last run failed
	CopyIncomplete CopyState = "incomplete" // entries are missing, and operators haven't accepted that
	CopyDamaged    CopyState = "damaged"    // it contains a file that doesn't verify
	CopyShared     CopyState = "shared"     // another keeper uses the same folder or database
	CopyIntact     CopyState = "intact"
)

// StorageID identifies the folder or database that holds a copy of the log. The zero value means unknown.
type StorageID [16]byte

// CopyReport is a keeper's signed report on its whole copy of the log. Unlike a LogCopy, it also covers entries that
// the nodes have deleted. So nodes can't check it, and it never allows a deletion.
type CopyReport struct {
	Keeper  [ed25519.PublicKeySize]byte `cbor:"1,keyasint"`
	Checked account.Time                `cbor:"2,keyasint"` // by the keeper's clock
	// Finding is CopyIntact, CopyDamaged or CopyUnverified. The other verdicts need the other keepers' reports.
	Finding CopyState `cbor:"3,keyasint"`
	Storage StorageID `cbor:"4,keyasint"`

	Oldest       int64        `cbor:"5,keyasint"` // index of the copy's first entry
	Unbroken     int64        `cbor:"6,keyasint"` // index from which the copy has no gap
	UnbrokenTime account.Time `cbor:"7,keyasint"` // of that entry

	Signature [ed25519.SignatureSize]byte `cbor:"8,keyasint"` // over Text
}

// Text returns the statement that the keeper signs.
func (r *CopyReport) Text(trustDomain string) []byte {
	return fmt.Appendf(nil, "strongroom log copy report v1\ntrust domain: %s\nchecked: %d\nfinding: %s\nstorage: %x\n"+
		"oldest: %d\nunbroken: %d\nunbroken time: %d\n",
		quoteASCII(trustDomain), r.Checked, r.Finding, r.Storage, r.Oldest, r.Unbroken, r.UnbrokenTime)
}

// firstWholeDay returns the start of the first day, in UTC, from which the copy has every entry.
func (r *CopyReport) firstWholeDay() account.Time {
	day := r.UnbrokenTime - r.UnbrokenTime%dayLength
	if r.Unbroken == 0 {
		return day
	}
	return day + dayLength
}

func (r *CopyReport) sharesStorageWith(other CopyReport) bool {
	return r.Keeper != other.Keeper && r.Storage != StorageID{} && r.Storage == other.Storage
}

// copyReports is the record of what the keepers have reported.
type copyReports struct {
	Latest []CopyReport `cbor:"1,keyasint,omitempty"` // at most one for each keeper
	// Oldest is the lowest index that any keeper has ever held, or nil before the first verified copy. It outlives that
	// keeper. Otherwise, replacing the keepers would hide a loss.
	Oldest *int64 `cbor:"2,keyasint,omitempty"`
}

// readCopyReports returns the record of reports, without those of former keepers.
func (s State) readCopyReports(deletion Deletion) (copyReports, error) {
	reports, err := readOrZero[copyReports](s, copyReportsRecord)
	isOfFormerKeeper := func(r CopyReport) bool { return deletion.NameOf(r.Keeper) == "" }
	reports.Latest = slices.DeleteFunc(reports.Latest, isOfFormerKeeper)
	return reports, err
}

// findReport returns a keeper's latest report, or the zero value if it has made none.
func (c copyReports) findReport(keeper [ed25519.PublicKeySize]byte) CopyReport {
	for _, report := range c.Latest {
		if report.Keeper == keeper {
			return report
		}
	}
	return CopyReport{}
}

// CheckCopyReport returns the reason why a report doesn't count, or nil if it does.
func (s State) CheckCopyReport(report *CopyReport, now account.Time) (refusal, err error) {
	info, _, errInfo := s.Cluster()
	deletion, _, errDeletion := s.Deletion()
	reports, errReports := s.readCopyReports(deletion)
	if err := errors.Join(errInfo, errDeletion, errReports); err != nil {
		return nil, err
	}

	isKnownFinding := slices.Contains([]CopyState{CopyIntact, CopyDamaged, CopyUnverified}, report.Finding)
	isInRange := 0 <= report.Oldest && report.Oldest <= report.Unbroken &&
		0 <= report.UnbrokenTime && report.UnbrokenTime <= now+maxKeepDays*dayLength
	if !isKnownFinding || !isInRange {
		return errors.New("the keeper's report has an unknown finding, or an impossible index or time"), nil
	}

	statement := keeperStatement{
		keeper: report.Keeper, text: report.Text(info.TrustDomain), signature: report.Signature, time: report.Checked,
	}
	if old := reports.findReport(report.Keeper); old.Finding != "" && old != *report {
		statement.previous = &old.Checked
	}
	return deletion.checkStatement(statement, now), nil
}

func (r *CopyReport) decide(tx Tx, now account.Time) (decision, error) {
	result := decision{entryDraft: entryDraft{operation: "report-log-copy"}, outcome: account.RefusedByPolicy}
	state := State{tx}
	isKnown, errLevel := state.AtLeast(levelCopyReports)
	refusal, errCheck := state.CheckCopyReport(r, now)
	if err := errors.Join(errLevel, errCheck); err != nil || !isKnown || refusal != nil {
		return result, err
	}

	info, _, errInfo := state.Cluster()
	deletion, _, errDeletion := state.Deletion()
	reports, errReports := state.readCopyReports(deletion)
	others := slices.DeleteFunc(reports.Latest, func(old CopyReport) bool { return old.Keeper == r.Keeper })
	reports.Latest = append(others, *r)
	if r.Finding != CopyUnverified && (reports.Oldest == nil || r.Oldest < *reports.Oldest) {
		reports.Oldest = &r.Oldest
	}

	result.outcome, result.subject = account.Done, deletion.NameOf(r.Keeper)
	result.detail = fmt.Sprintf("%s\nsignature: %x", r.Text(info.TrustDomain), r.Signature)
	result.write = func() { tx.Set([]byte(copyReportsRecord), Encode(reports)) }
	return result, errors.Join(errInfo, errDeletion, errReports)
}

// KeeperStatus is what the cluster knows about an approved keeper and its copy of the log.
type KeeperStatus struct {
	Keeper
	Signed       account.Time // of its last LogCopy; 0: none
	Report       CopyReport   // its latest
	Copy         CopyState
	UnbrokenFrom account.Time // the day from which its copy has every entry; 0: unknown
	KeepFrom     account.Time // the day before which entries may be missing; 0: none may
	SharesWith   string       // a keeper that uses the same storage
}

// KeeperStatuses gives the verdict on each approved keeper's copy. A copy must reach back without a gap to the oldest
// entry that any keeper has held, or to the day that operators have set with KeepCopiesFrom.
func (s State) KeeperStatuses() (all []KeeperStatus, _ error) {
	deletion, _, errDeletion := s.Deletion()
	signed, errCopies := s.LastCopies()
	reports, errReports := s.readCopyReports(deletion)
	commonDay, errDay := readOrZero[account.Time](s, keepFromPrefix+allKeepers)
	if err := errors.Join(errDeletion, errCopies, errReports, errDay); err != nil {
		return nil, err
	}

	for _, keeper := range deletion.Keepers {
		ownDay, err := readOrZero[account.Time](s, keepFromKey(&keeper))
		if err != nil {
			return nil, err
		}

		status := KeeperStatus{
			Keeper: keeper, Signed: signed[keeper.Key], Report: reports.findReport(keeper.Key),
			KeepFrom: max(commonDay, ownDay),
		}
		if i := slices.IndexFunc(reports.Latest, status.Report.sharesStorageWith); i >= 0 {
			status.SharesWith = deletion.NameOf(reports.Latest[i].Keeper)
		}
		status.judgeCopy(reports)
		all = append(all, status)
	}
	return all, nil
}

// judgeCopy sets Copy and UnbrokenFrom.
func (k *KeeperStatus) judgeCopy(reports copyReports) {
	if k.Copy = k.Report.Finding; k.Copy == "" || k.Copy == CopyUnverified {
		return
	}

	k.UnbrokenFrom = k.Report.firstWholeDay()
	switch {
	case k.Report.Unbroken > *reports.Oldest && k.UnbrokenFrom > k.KeepFrom:
		k.Copy = CopyIncomplete
	case k.Copy == CopyIntact && k.SharesWith != "":
		k.Copy = CopyShared
	}
}
