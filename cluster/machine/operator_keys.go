package machine

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	"strongroom.internal/cluster/account"
)

// KeyUse is what the cluster knows about the use of an operator's key. Only a signature by that key counts as a use:
// that of a session, a vote, a creation or a restore.
type KeyUse struct {
	Since account.Time `cbor:"1,keyasint"`           // when this record began
	IsNew bool         `cbor:"2,keyasint,omitempty"` // the key was added then, so the record has all of its uses
	Last  account.Time `cbor:"3,keyasint,omitempty"` // a use on the last day that had any; 0: none is known
}

// isNews reports whether a use at this time has to be recorded. One for each day in UTC is enough.
func (u KeyUse) isNews(at account.Time) bool {
	return u.Last == 0 || account.DayOf(at) > account.DayOf(u.Last)
}

func (o Operator) keyUseRecord() string {
	return fmt.Sprintf("%s%x", keyUsePrefix, sha256.Sum256(o.Key))
}

// KeyUse returns the record of an operator's key. It is the zero value below levelReports.
func (s State) KeyUse(operator Operator) (KeyUse, error) {
	return readOrZero[KeyUse](s, operator.keyUseRecord())
}

// readKeyUses returns all records, by their keys in the state.
func (s State) readKeyUses() (map[string]KeyUse, error) {
	uses := map[string]KeyUse{}
	err := scanRecords(s, keyUsePrefix, func(hash string, use KeyUse) { uses[keyUsePrefix+hash] = use })
	return uses, err
}

// keyUseChange is the effect of a command on the records of the operators' keys.
type keyUseChange struct {
	roster  *Roster  // after the command
	start   KeyUse   // the record of a key that has none yet; Since is the command's time
	signers []string // the operators whose signatures the command has verified
}

// plan returns the function that writes the change. Afterwards, exactly the roster's keys have records.
func (c keyUseChange) plan(tx Tx) (write func(), err error) {
	old, err := State{tx}.readKeyUses()

	return func() {
		for _, operator := range c.roster.Operators {
			use, found := old[operator.keyUseRecord()]
			if !found {
				use = c.start
			}
			hasSigned := slices.Contains(c.signers, operator.Name)
			if hasSigned {
				use.Last = max(use.Last, c.start.Since)
			}
			if hasSigned || !found { // otherwise, this would undo what planVoteAsKeyUse writes for the same command
				tx.Set([]byte(operator.keyUseRecord()), Encode(use))
			}
			delete(old, operator.keyUseRecord())
		}

		for _, record := range slices.Sorted(maps.Keys(old)) {
			tx.Delete([]byte(record))
		}
	}, err
}

// addKeyUses extends a decision by a change of the records, if the command leaves the cluster at this feature level.
func (d *decision) addKeyUses(tx Tx, level uint32, change keyUseChange) error {
	if level < levelReports {
		return nil
	}

	writeUses, err := change.plan(tx)
	writeRest := d.write
	d.write = func() {
		writeRest()
		writeUses()
	}
	return err
}

// planVoteAsKeyUse returns the function that records a verified vote as a use of the operator's key. Otherwise, an
// operator who only signs offline would never count.
func planVoteAsKeyUse(tx Tx, proposal *Proposal, voter Operator, now account.Time) (write func(), err error) {
	use, isTracked, err := readRecord[KeyUse](tx, voter.keyUseRecord())

	return func() {
		if isTracked && proposal.Act.OfficersTenant() == "" && use.isNews(now) {
			use.Last = now
			tx.Set([]byte(voter.keyUseRecord()), Encode(use))
		}
	}, err
}

// backdateKeyUses moves the dates that wrong clocks have written back to the corrected time. Otherwise, a date in the
// future would hide a lost key.
func backdateKeyUses(tx Tx, now account.Time) error {
	uses, err := State{tx}.readKeyUses()
	if err != nil {
		return err
	}

	for _, record := range slices.Sorted(maps.Keys(uses)) {
		use := uses[record]
		use.Since, use.Last = min(use.Since, now), min(use.Last, now)
		tx.Set([]byte(record), Encode(use))
	}
	return nil
}

// SessionNamespace is the SSH signature namespace of an operator's session.
const SessionNamespace = "strongroom-session-v1"

// MaxSessionLead is how far in the future an operator's session may end: 12 hours, and a minute for their clock.
const MaxSessionLead account.Time = dayLength/2 + 60*1000

// OperatorSession is an operator's signature of a temporary TLS key. A node reports it as the proof that the operator
// still has their SSH key, so no node can invent a use.
type OperatorSession struct {
	Operator  string            `cbor:"1,keyasint"`
	Key       [sha256.Size]byte `cbor:"2,keyasint"` // the hash of the TLS key
	Until     account.Time      `cbor:"3,keyasint"`
	Signature []byte            `cbor:"4,keyasint"` // over Text
}

// Text returns what the operator signs.
func (q *OperatorSession) Text() string {
	return fmt.Sprintf("strongroom session v1\nkey: SHA-256 %x\nuntil: %s\n", q.Key, rfc3339(q.Until))
}

// IsSessionNews reports whether a session would be recorded now, if its signature is right.
func (s State) IsSessionNews(session *OperatorSession, now account.Time) (bool, error) {
	operator, _, err := s.findKeyUseToUpdate(session, now)
	return operator != nil, err
}

// findKeyUseToUpdate returns a session's operator and their next record. The operator is nil if nothing would change.
// A session counts as a use at its end at the latest, so a node gains nothing by repeating an old one.
func (s State) findKeyUseToUpdate(session *OperatorSession, now account.Time) (*Operator, KeyUse, error) {
	roster, _, err := s.Roster()
	operator := roster.Operator(session.Operator)
	if err != nil || operator == nil {
		return nil, KeyUse{}, err
	}
	use, err := s.KeyUse(*operator)
	if err != nil {
		return nil, KeyUse{}, err
	}

	usedAt := min(now, session.Until)
	isPlausible := use.Since < session.Until && session.Until <= now+MaxSessionLead
	if !isPlausible || !use.isNews(usedAt) {
		return nil, KeyUse{}, nil
	}

	use.Last = usedAt
	return operator, use, nil
}

func (q *OperatorSession) record(tx Tx, now account.Time) error {
	operator, use, err := State{tx}.findKeyUseToUpdate(q, now)
	if err != nil || operator == nil {
		return err
	}

	if operator.Signed(SessionNamespace, q.Text(), q.Signature) == nil {
		tx.Set([]byte(operator.keyUseRecord()), Encode(use))
	}
	return nil
}
