package health

import (
	"context"
	"crypto/x509"
	"slices"
	"sort"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// facts are all that troubleRules read.
type facts struct {
	node.Outlook
	now       time.Time
	node      string
	members   []engine.MemberStatus
	epoch     account.Epoch
	clients   []clientFacts
	refused   []refusedKey
	waiting   []waitingNotices
	witnesses []node.WitnessTrouble
	archivers []machine.Archiver
	guessed   int // tenants
	software  []machine.SoftwareModule
	onSafe    []machine.Member
	rotation  rotationFacts
	retention retentionFacts
	upkeep    []node.UpkeepFailure
	overload  []node.Overload // the most frequent first

	connectors []connectorFacts

	lastBackup   *node.LastBackup // nil: this node has no schedule
	otherHistory error            // see node.Node.CheckSameHistory

	hasTPM                               bool
	moduleCheck, clockOffset, clockSteps time.Duration
	freeBytes, diskBytes, minFreeBytes   uint64

	entriesPerDay float64
	unsigned      time.Time // of the first entry of the log that has no checkpoint; zero: there is none
	authorityEnds time.Time
	machineFaults []string
	bootChanges   []string

	restoreConflicts []string
	logDamage        error
}

type clientFacts struct {
	machine.Client
	state machine.ClientState
	inUse bool
}

// Troubles returns what is wrong, or soon will be. guessedTenants is the number of tenants with too many wrong codes.
//
// It reads this node's state, without asking the others: operators need the answer most when there is no quorum.
func (m *Monitor) Troubles(ctx context.Context, status *node.ClusterStatus, guessedTenants int) (_ []wire.Trouble, err error) {
	raftStatus := m.node.Members.Status()
	f := &facts{
		now: m.node.Now(), node: status.Node, moduleCheck: status.Module.Check, clockOffset: status.Clock, clockSteps: raftStatus.ClockSteps,
		freeBytes: raftStatus.FreeBytes, diskBytes: raftStatus.DiskBytes, minFreeBytes: raftStatus.MinFreeBytes, refused: m.refused.list(),
		witnesses: m.node.WitnessTroubles(), guessed: guessedTenants, software: status.Software,
		upkeep: status.UpkeepFailures, overload: m.node.Queue.RecentOverload(),
		hasTPM: status.Info.Kind == "tpm", members: raftStatus.Members,
	}
	if faults := m.machineFaults.Load(); faults != nil {
		f.machineFaults = *faults
	}
	if changes := m.node.BootChanges.Load(); changes != nil {
		f.bootChanges = *changes
	}
	if list := m.node.ListRestoreConflicts; list != nil {
		f.restoreConflicts = list()
	}
	if f.Outlook, err = m.node.Outlook(); err != nil {
		return nil, err
	}
	if _, err := node.View(m.node, func(s machine.State) (*facts, error) { return f, f.readState(s) }); err != nil {
		return nil, err
	}
	if f.connectors, err = node.View(m.node, m.readConnectors); err != nil {
		return nil, err
	}
	for i, w := range f.waiting {
		f.waiting[i].delay = m.node.ExplainDelay(w.tenant, w.to)
	}
	f.lastBackup, f.otherHistory = status.LastBackup, m.node.CheckSameHistory()
	f.rotation.leftovers = m.node.Leftovers()
	hasFirstRoot := f.rotation.trusted == nil || f.rotation.trusted[0].Version == 1
	if info, err := m.node.Cluster(); err == nil && hasFirstRoot {
		if authority, err := x509.ParseCertificate(info.Authority); err == nil {
			f.authorityEnds = authority.NotAfter
		}
	}
	trees, _ := m.node.LogTrees(ctx) // the checks "keys" and "log" report its errors
	f.entriesPerDay = m.EntriesPerDay(ctx, trees, f.now)
	f.unsigned = m.findUnsignedSince(trees, f.now)
	f.retention.oldest = m.findOldestBundleTime(ctx, trees)
	f.logDamage = m.findLogDamage()
	return f.findTroubles(), nil
}

// readState fills in what the replicated state knows.
func (f *facts) readState(s machine.State) error {
	clients, err := s.Clients()
	if err != nil {
		return err
	}
	for _, c := range clients {
		state, err := s.ClientState(&c, account.Time(f.now.UnixMilli()))
		if err != nil {
			return err
		}
		asked := slices.ContainsFunc(f.refused, func(r refusedKey) bool { return r.key == c.Key })
		f.clients = append(f.clients, clientFacts{c, state, asked || c.InUse()})
	}
	if f.archivers, err = s.Archivers(); err != nil {
		return err
	}
	if err := f.retention.read(s); err != nil {
		return err
	}
	if f.onSafe, err = s.MembersOnSafe(); err != nil {
		return err
	}
	if err := f.rotation.read(s, account.Time(f.now.UnixMilli())); err != nil {
		return err
	}
	if f.epoch, err = s.Epoch(); err != nil {
		return err
	}
	return s.Pending(func(tenant string, to machine.Destination, first machine.Numbered) bool {
		f.waiting = append(f.waiting, waitingNotices{tenant: tenant, to: to, since: node.Moment(first.Notice.Time)})
		return false
	})
}

// entryTime is the time of an entry of the whole log; zero if this node can't read it.
func (m *Monitor) entryTime(trees []node.LogTree, index int64) time.Time {
	if e, err := m.node.FindLogEntry(trees, index); err == nil && e != nil {
		return time.UnixMilli(e.Time)
	}
	return time.Time{}
}

// unsignedEntry is the first entry without a checkpoint, and when this node first saw that.
type unsignedEntry struct {
	index  int64
	seenAt time.Time
}

// findUnsignedSince returns since when an entry has been without a checkpoint, or zero if all have one. After the clocks
// were set back, the entry's own time is in the future.
func (m *Monitor) findUnsignedSince(trees []node.LogTree, now time.Time) time.Time {
	index := node.SignedUpTo(trees)
	if stated := m.entryTime(trees, index); !stated.After(now) {
		return stated
	}

	if known := m.unsigned.Load(); known != nil && known.index == index {
		return known.seenAt
	}
	m.unsigned.Store(&unsignedEntry{index, now})
	return now
}

// logGrowth is the last result of EntriesPerDay.
type logGrowth struct {
	at     time.Time
	perDay float64
}

// EntriesPerDay returns the log's growth: the mean of the last week, or of the last day if that is higher.
// It comes from the log's own times, so a restart doesn't lose it.
func (m *Monitor) EntriesPerDay(ctx context.Context, trees []node.LogTree, now time.Time) float64 {
	if last := m.growth.Load(); last != nil && now.Sub(last.at).Abs() < 10*time.Minute {
		return last.perDay
	}
	if len(trees) == 0 {
		return 0
	}
	newest := trees[len(trees)-1]
	size := int(newest.First + newest.Size)
	within := func(d time.Duration) float64 {
		return float64(size - sort.Search(size, func(i int) bool { return ctx.Err() == nil && m.entryTime(trees, int64(i)).After(now.Add(-d)) }))
	}
	perDay := max(within(7*oneDay)/7, within(oneDay))
	if ctx.Err() == nil {
		m.growth.Store(&logGrowth{now, perDay})
	}
	return perDay
}
