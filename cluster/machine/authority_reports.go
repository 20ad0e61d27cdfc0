package machine

import (
	"errors"
	"fmt"

	"strongroom.internal/cluster/account"
)

// RootRange has the versions of the oldest and the newest root certificate that a caller trusts. It is zero if the
// caller doesn't report them.
type RootRange struct {
	Oldest uint32 `cbor:"1,keyasint,omitempty"`
	Newest uint32 `cbor:"2,keyasint,omitempty"`
}

func (r RootRange) isBehind(other RootRange) bool {
	return r.Oldest < other.Oldest || r.Newest < other.Newest
}

// RootReport records which root certificates a caller trusts, according to its requests. It only informs operators, and
// has no effect on access.
type RootReport struct {
	Roots RootRange    `cbor:"1,keyasint"`
	At    account.Time `cbor:"2,keyasint"` // 0: there is no report
	// IsSetback is true if the previous report named newer roots than this one. That means that several processes share
	// the identity, and one of them still has the old roots.
	IsSetback bool `cbor:"3,keyasint,omitempty"`
}

const (
	// rootReloadTime is how long requests may name the former roots after a renewal.
	rootReloadTime account.Time = 5_000
	// rootSetbackTime is how long a report with IsSetback stays, even if other processes report newer roots.
	rootSetbackTime account.Time = 5 * 60_000
)

// RootReport returns which root certificates the caller with this identity last reported that it trusts.
func (s State) RootReport(identity string) (RootReport, error) {
	return readOrZero[RootReport](s, rootReportPrefix+identity)
}

// ReportRoots records which root certificates a caller trusts, as stated in one of its requests.
type ReportRoots struct {
	Identity string    `cbor:"1,keyasint"`
	Roots    RootRange `cbor:"2,keyasint"`
	// IsRenewal is true if the request may come from a renewal timer and not from the client's program. Such a request
	// proves nothing about a program that reads its roots only when it starts.
	IsRenewal bool `cbor:"3,keyasint,omitempty"`
}

// IsNews reports whether this report of a caller's trusted root certificates should replace the stored one, last.
func (q *ReportRoots) IsNews(last RootReport, now account.Time) bool {
	switch {
	case last.At == 0:
		return true
	case q.Roots == last.Roots, q.IsRenewal && last.Roots == RootRange{}:
		return false
	case last.At > now+account.MaxLag: // the clocks were set back
		return true
	case q.Roots.isBehind(last.Roots):
		return q.Roots == RootRange{} || now >= last.At+rootReloadTime
	}
	return !last.IsSetback || now >= last.At+rootSetbackTime
}

func (q *ReportRoots) check(string) error {
	if q.Identity == "" || len(q.Identity) > 512 {
		return errors.New("a client's identity must have 1 to 512 bytes")
	}
	return nil
}

func (q *ReportRoots) decide(tx Tx, now account.Time) (decision, error) {
	result := decision{
		entryDraft: entryDraft{operation: "report-roots", subject: q.Identity, detail: "not told"},
		outcome:    account.Exists,
	}
	if q.Roots != (RootRange{}) {
		result.detail = fmt.Sprintf("versions %d to %d", q.Roots.Oldest, q.Roots.Newest)
	}
	last, err := State{tx}.RootReport(q.Identity)
	if err != nil || !q.IsNews(last, now) {
		return result, err
	}
	result.outcome = account.Done
	next := RootReport{Roots: q.Roots, At: now, IsSetback: q.Roots.isBehind(last.Roots)}
	result.write = func() { tx.Set([]byte(rootReportPrefix+q.Identity), Encode(next)) }
	return result, nil
}
