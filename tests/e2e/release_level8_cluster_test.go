//go:build e2e

package e2e

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/engine"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// keptClock is the part of keptLevel8 that a clock correction has left.
type keptClock struct {
	Corrections  []audit.ClockCorrection
	TicketHolder string    // an account that has spent droppedTicket while the clock was ahead
	TicketTime   time.Time // of that ticket
}

// The files that a fixture has from level 8 on.
const (
	incrementalFile  = "incremental.backup" // it follows backupFile
	continuedArchive = "continued.tar.gz"   // formerArchive, after its operators have gone on despite the restore
)

const (
	clockError    = 10 * time.Minute
	droppedTicket = "a ticket from the future"
	lastingClient = "lasting" // an auditor who is admitted until suspended

	keepAllFrom    = "2026-01-01"
	keepBranchFrom = "2026-06-01"
)

// recordClockCorrection spends a ticket while the clock is ahead, and sets the clock back. Then it lets clockError
// pass, so that the log's time runs again.
func recordClockCorrection(t *testing.T, p rig.Person) keptClock {
	t.Helper()
	stepClock(t, p.Rack, clockError)
	k := keptClock{TicketHolder: p.Account, TicketTime: time.Now()}
	if a := p.Verify(0, k.presentTicket(droppedTicket)); a.Outcome != wire.Done {
		t.Fatalf("a ticket: %+v", a)
	}

	stepClock(t, p.Rack, -clockError)
	rig.Eventually(t, func(context.Context) error {
		if k.Corrections = listClockCorrections(t, p.Rack); k.Corrections == nil {
			return errors.New("the cluster hasn't corrected its time")
		}
		return nil
	})
	addEarlierSeed(p) // a write stores the corrected account

	stepClock(t, p.Rack, clockError)
	return k
}

func (k keptClock) presentTicket(id string) wire.Verification {
	return wire.Verification{Ticket: &wire.Ticket{ID: secret(id), IssuedAt: k.TicketTime}}
}

// stepClock steps the clock of all programs, and waits until the rack's node believes it.
func stepClock(t *testing.T, r *rig.Rack, by time.Duration) {
	t.Helper()
	rig.AdvanceClock(t, by)

	dir, now := filepath.Join(r.Chassis[0].DataDir(), "cluster"), time.Now()
	rig.Check(t, engine.ConfirmClock(dir, now))
	_, err := engine.AwaitClock(rig.Deadline(t, rig.Patience), dir, now)
	rig.Check(t, err)
}

func listClockCorrections(t *testing.T, r *rig.Rack) []audit.ClockCorrection {
	t.Helper()
	log, err := r.Operator.GetLog(rig.Deadline(t, rig.Patience))
	rig.Check(t, err)
	return audit.FindClockCorrections([]byte(log.Policy))
}

func admitLastingClient(t *testing.T, r *rig.Rack) {
	t.Helper()
	ctx := rig.Deadline(t, rig.Patience)
	_, err := r.IssueClient(ctx, firmwaresim.Auditor, "", lastingClient)
	rig.Check(t, err)

	identity := "spiffe://" + r.TrustDomain() + "/auditor/" + lastingClient
	extension := &wire.Extension{Clients: []string{identity}, UntilSuspended: true}
	rig.Check(t, r.Approved(ctx)(r.Operator.Suspend(ctx, wire.Suspension{Extend: extension, Reopen: true})))
}

// limitCopies sets the day from which all keepers need the log, and a later one for the keeper "branch".
func limitCopies(t *testing.T, r *rig.Rack) {
	t.Helper()
	ctx := rig.Deadline(t, rig.Patience)
	limits := []wire.LogCopyRetention{{KeepFrom: keepAllFrom}, {KeepFrom: keepBranchFrom, Keeper: "branch"}}
	for _, limit := range limits {
		rig.Check(t, r.Approved(ctx)(r.Operator.PutLogCopyRetention(ctx, limit)))
	}
}

// recordContinued adds continuedArchive to the folder that has formerArchive. Call it after the restore.
func recordContinued(t *testing.T, folder string) {
	t.Helper()
	r := rig.Open(t, firmwaresim.Config{Dir: rig.Unpack(t, filepath.Join(folder, formerArchive))})
	admitLastingClient(t, r) // any approval will do
	r.Pack(t, filepath.Join(folder, continuedArchive))
}

// checkClockCorrection wants the cluster to know its correction, and to refuse only the ticket that was spent.
func (o *oldCluster) checkClockCorrection() {
	k := o.Level8.Clock
	if got := listClockCorrections(o.t, o.rack); !slices.Equal(got, k.Corrections) {
		o.t.Errorf("the clock corrections are %v, want %v", got, k.Corrections)
	}

	o.verify("a ticket that a correction has dropped", k.TicketHolder, k.presentTicket(droppedTicket), wire.Expired)
	o.verify("another ticket of that time", k.TicketHolder, k.presentTicket("an unused ticket"), wire.Done)
}

func (o *oldCluster) checkLastingClient() {
	listed, err := o.rack.Operator.GetClients(o.ctx)
	rig.Check(o.t, err)

	isWanted := func(c wire.Client) bool { return strings.HasSuffix(c.Identity, lastingClient) && c.UntilSuspended }
	if !slices.ContainsFunc(listed.Clients, isWanted) {
		o.t.Errorf("the client %s isn't admitted until suspended: %+v", lastingClient, listed.Clients)
	}
}

// checkCopyReports wants the continued copies to be intact. checkKeepers has compared the old reports.
func (o *oldCluster) checkCopyReports() {
	log, err := o.rack.Operator.GetLog(o.ctx)
	rig.Check(o.t, err)

	for i, day := range []string{keepAllFrom, keepBranchFrom} {
		if keeper := log.Keepers[i]; keeper.Copy != "intact" || keeper.KeepFrom != day {
			o.t.Errorf("the keeper is %+v, want an intact copy that is kept from %s", keeper, day)
		}
	}
}

// checkIncrementalBackup wants that backup to follow the full one, and its header to keep the fields of level 8.
func (o *oldCluster) checkIncrementalBackup() {
	path, config := o.file(incrementalFile), o.rack.Chassis[0].ConfigFile()
	_, err := o.rack.Run(o.ctx, "", "backup", "verify", "--config", config, o.file(backupFile), path)
	rig.Check(o.t, err)

	file, err := os.Open(path)
	rig.Check(o.t, err)
	defer file.Close()
	about, err := backup.Read(file)
	rig.Check(o.t, err)
	if !about.IsSelfContained() || about.FromRoot == nil || about.ToRoot == nil || about.ClockCorrections != 1 {
		o.t.Errorf("the backup is %+v, want earlier hashes, both roots and one clock correction", about)
	}
}

// checkUptime wants the cluster that was used after the restore to remember that, and to keep serving.
func (o *oldCluster) checkUptime(restored *firmwaresim.Chassis) {
	if o.Level8 != nil {
		o.checkServesBeside(restored, continuedArchive, "its operators have approved a proposal since")
	}
}
