package machine

import (
	"fmt"
	"slices"

	"strongroom.internal/cluster/account"
)

// Archiver is a client that regularly copies the log into an archive. It is overdue once the time Due has passed.
type Archiver struct {
	Client string       `cbor:"1,keyasint"` // SPIFFE ID
	Ran    account.Time `cbor:"2,keyasint"` // when it last finished copying all signed entries
	Due    account.Time `cbor:"3,keyasint"`
}

const archiverPrefix = "g/archiver/" // g/archiver/<SPIFFE ID>

// Archivers returns the archivers that are expected to run again. It omits those whose client is suspended.
func (s State) Archivers() (all []Archiver, err error) {
	err = scanRecords(s, archiverPrefix, func(_ string, a Archiver) { all = append(all, a) })
	if err != nil || all == nil {
		return nil, err
	}
	clients, err := s.Clients()
	return slices.DeleteFunc(all, func(archiver Archiver) bool {
		return !slices.ContainsFunc(clients, func(c Client) bool {
			return c.Identity == archiver.Client && !c.Suspended && !c.Replaced
		})
	}), err
}

// ArchiveRun reports that an archiver has just run, and will run again within Hours. If Hours is 0, no further run is
// expected.
type ArchiveRun struct {
	Client string `cbor:"1,keyasint"`
	Hours  uint16 `cbor:"2,keyasint,omitempty"`
}

func (a *Archive) decideArchiveRun(tx Tx, now account.Time) (decision, error) {
	result := decision{entryDraft: entryDraft{
		operation: "record-archive-run", subject: a.Tree, detail: fmt.Sprintf("size %d, root %x, next within %d hours", a.Size, a.Root, a.Run.Hours),
	}, outcome: account.RefusedByPolicy}
	if known, err := (State{tx}).AtLeast(levelArchiveRuns); err != nil || !known {
		return result, err
	}
	key := []byte(archiverPrefix + a.Run.Client)
	result.outcome, result.write = account.Done, func() {
		if a.Run.Hours == 0 {
			tx.Delete(key)
			return
		}
		tx.Set(key, Encode(Archiver{a.Run.Client, now, now + account.Time(a.Run.Hours)*dayLength/24}))
	}
	return result, nil
}
