package bootstrap

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/revocation"
	"strongroom.internal/cluster/machine"
)

// Draft is a restore's act with the list of revocations that it names, which may be nil.
type Draft struct {
	Act         *machine.BeginEpoch
	Revocations *revocation.List
}

// AdoptRevocations makes the act name its list. Without a list, it takes that of the last run, so that leaving out
// --export in a later run drops no revocation. The last run's act may be nil.
func (d *Draft) AdoptRevocations(last Draft) error {
	if d.Revocations == nil && last.Revocations != nil {
		if last.Act.State != d.Act.State || last.Act.Root != d.Act.Root {
			return errors.New("the last run had an export, and restored another state: give --export again")
		}
		d.Revocations = last.Revocations
	} else if d.Revocations != nil {
		d.Act.Known = cmp.Or(d.Act.Known, d.Revocations.Checkpoint)
	}

	d.Act.Revocations = d.Revocations.Summarise()
	return nil
}

// ShowRevocations prints a restore's list, which may be nil, for operators to read before they sign.
func ShowRevocations(t *term.Terminal, list *revocation.List) {
	if list == nil {
		t.Say("no export of the audit log was given, so whatever was suspended or removed since then works again. " +
			"If an auditor or a keeper has one, the restore takes it with --export")
		return
	}

	fmt.Fprint(t.Err, term.Escape(list.Text()))
	if len(list.Items) > 0 {
		t.Say("to leave out what an intruder has done, repeat the restore's command with --strike ENTRY")
	}
}

// findRevocationsSinceDisk returns what the export has revoked after the state of a surviving node's disk.
func (o *Restore) findRevocationsSinceDisk(
	ctx context.Context, s machine.State, baseline *revocation.Baseline,
) (*revocation.List, error) {
	err := s.Scan(nil, nil, func(key, value []byte) bool {
		baseline.AddRecord(key, value)
		return true
	})
	if err := errors.Join(err, baseline.ReadCluster(s)); err != nil {
		return nil, err
	}
	return o.Exports.BuildList(ctx, baseline, o.Say)
}
