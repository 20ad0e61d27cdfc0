package bulk

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"strongroom.internal/appliance/internal/admin/tokenfile/tokenrecord"
	"strongroom.internal/hsm"
)

// Plan makes rows of records, which it takes over: those that can't be used, belong to nobody, are not valid at the
// time or are there twice are Bad. journal may be nil.
func Plan(records []tokenrecord.Record, m *Mapping, j *Journal, now time.Time) ([]*Row, error) {
	// Seeds are compared by a MAC under a key that is forgotten, so that no digest of a seed is kept.
	secret := make([]byte, sha256.Size)
	if _, err := rand.Read(secret); err != nil {
		return nil, fmt.Errorf("generating a key: %w", err)
	}
	seeds := make(map[[sha256.Size]byte]*Row)
	names, serials := spellings{}, map[string]int{}
	rows := make([]*Row, len(records))
	for i := range records {
		r := &Row{Row: records[i].Row, Line: records[i].Line, Notes: records[i].Notes, record: records[i]}
		rows[i] = r
		if err := r.assignAccount(m); err != nil {
			r.settle(Bad, err.Error())
			continue
		}
		if why := whyInvalidAt(&r.record, now); why != "" {
			r.settle(Bad, why)
			continue
		}
		names.noteAmbiguousName(r)
		if first := serials[r.record.Serial]; first == 0 {
			serials[r.record.Serial] = r.Row
		} else if r.record.Serial != "" {
			r.Notes = append(r.Notes, fmt.Sprintf("it has the same serial number as row %d", first))
		}
		r.noteUnsupportedFields()
		h := hmac.New(sha256.New, secret)
		h.Write(r.record.URI.Secret.Reveal())
		sum := [sha256.Size]byte(h.Sum(nil))
		switch same := seeds[sum]; {
		case same == nil:
			seeds[sum] = r
		case same.Account == r.Account:
			r.settle(Bad, fmt.Sprintf("it has the same secret as row %d, for the same account", same.Row))
			continue
		default:
			r.sharesSeed = true
			r.Notes = append(r.Notes, fmt.Sprintf("it has the same secret as row %d, for another account", same.Row))
		}
		j.settleFromEarlierRun(r, m.again)
	}
	if len(rows) > 0 {
		rows[0].Notes = slices.Concat(m.notes, rows[0].Notes)
	}
	return rows, nil
}

// assignAccount finds a token's account, and takes the texts that the report may show.
func (r *Row) assignAccount(m *Mapping) (err error) {
	if r.record.Err != nil { // then any column may have the secret
		r.Serial = dropIfSeedLength(r.record.Serial)
		return r.record.Err
	}
	if err := checkColumns(&r.record); err != nil {
		return err
	}
	r.Serial, r.Label = hideIfSecret(r.record.Serial), hideIfSecret(r.record.URI.Account)
	name, err := m.findAccount(r)
	if err != nil {
		return err
	}
	if containsSeed(name, r.record.URI.Secret) {
		return errSeedInName
	}
	if r.Account, err = m.logins.findAccount(name); err != nil {
		return err
	}
	if most := hsm.LastCounter - 1_000_000; r.record.URI.Counter > most { // as the API has it
		return fmt.Errorf("its counter is above %d, the most that a node takes", most)
	}
	return nil
}

// noteUnsupportedFields adds notes on what of the token can't be imported.
func (r *Row) noteUnsupportedFields() {
	// One step each way is heard anyway.
	if d := r.record.Drift; d < -1 || d > 1 {
		r.Notes = append(r.Notes, fmt.Sprintf("its clock was %d steps ahead, which can't be imported: resynchronise it",
			d))
	}
	if !r.record.NotAfter.IsZero() {
		r.Notes = append(r.Notes, "it expires on "+r.record.NotAfter.Format(time.DateOnly)+", which nobody enforces "+
			"after the import")
	}
}

// whyInvalidAt returns "" if a key is valid at a time. A key must not be used outside of its period (RFC 6030, Section 5).
func whyInvalidAt(r *tokenrecord.Record, now time.Time) string {
	switch {
	case !r.NotBefore.IsZero() && now.Before(r.NotBefore):
		return "it is not valid before " + r.NotBefore.Format(time.DateOnly)
	case !r.NotAfter.IsZero() && now.After(r.NotAfter):
		return "it expired on " + r.NotAfter.Format(time.DateOnly)
	}
	return ""
}
