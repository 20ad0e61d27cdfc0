package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// Schedule makes backups while the node runs. The nodes of a cluster don't agree on who makes the next one. Each looks now and then
// whether there is one of this period, and makes it if not. So it goes on while a node is down. Two at once do no harm.
type Schedule struct {
	config.Backup
	Node *node.Node
	Log  hclog.Logger

	folder      *folder // nil for a bucket; it is kept, because it knows whether an operation is stuck
	isOnNetwork bool    // the folder's last answer

	names    map[string]bool      // of all backups in the store
	known    []storedBackup       // of this cluster's history, when the store was read last
	foreign  []storedBackup       // of another history: see separateForeign
	verified map[string]fileStamp // the files that were whole, by name

	hasCompared          bool      // separateForeign has succeeded once
	hasSupersededForeign bool      // this node has made a backup since it found foreign ones
	listedAt             time.Time // by haveFilesChanged

	newest backup.About // of known, if it can be restored
	pace   revocationPace

	requests chan chan<- error // for a backup now; each gets its result
	request  chan<- error      // the one that is being served, or nil
}

// NewSchedule tells the node that it has a schedule. Call it before the node answers for its status.
func NewSchedule(c config.Backup, n *node.Node, log hclog.Logger) *Schedule {
	n.LastBackup.Store(&node.LastBackup{Unknown: true})
	s := &Schedule{Backup: c, Node: n, Log: log, verified: map[string]fileStamp{}, pace: revocationPace{every: c.Every}}
	s.requests = make(chan chan<- error)
	if !strings.HasPrefix(c.To, s3Scheme) {
		s.folder = newFolder(c.To)
	}
	n.Schedule.Store(new(node.ScheduledBackups(s)))
	return s
}

// openStore returns the folder, or opens the bucket with its current key.
func (s *Schedule) openStore() (store, error) {
	if s.folder != nil {
		return s.folder, nil
	}
	return openStore(&s.Backup, s.To)
}

// isOnThisMachine is IsOnThisMachine for the schedule's store. While a folder hangs, its last answer counts.
func (s *Schedule) isOnThisMachine(ctx context.Context) bool {
	if s.folder == nil {
		return false
	}

	if isOnNetwork, err := s.folder.isOnNetwork(ctx); err == nil {
		s.isOnNetwork = isOnNetwork
	}
	return !s.isOnNetwork
}

// firstRetry is the pause after a failed try. It doubles with each failure, up to the usual pause.
const firstRetry = time.Minute

// During an election, a node can't compare the backups with its log. It soon tries again, before it reports a failure.
const catchUpPause, maxCatchUps = 2 * time.Second, 10

// Run makes the backups that are due until ctx ends. It looks at once when the epoch, the keys, the operators,
// the root or the voters have changed, when a file has come, gone or changed, and after a revocation.
func (s *Schedule) Run(ctx context.Context) {
	var next time.Time
	var served backup.About // the present at the last look, if the node could make backups then
	usual, retry, catchUps := s.Every/24, firstRetry, 0
	for tick := time.Tick(min(usual, time.Second)); ctx.Err() == nil; {
		present, err := s.describeCurrentState()
		usable := s.Node.Usable() == nil
		hasChanged := !hasSameBasis(served, present) || hasOtherVoters(served, present)
		isRevoked := err == nil && usable && s.isDueForRevocation(present)
		isDue := time.Now().After(next) || (usable && hasChanged) || isRevoked || s.request != nil
		if err == nil && (isDue || s.haveFilesChanged(ctx)) {
			if served = present; !usable {
				served = backup.About{}
			}
			pause := usual
			switch err = s.backUpIfDue(ctx, present, usable); {
			case err == nil || ctx.Err() != nil:
				retry, catchUps = firstRetry, 0
			case errors.Is(err, errLogIsBehind) && catchUps < maxCatchUps:
				catchUps++
				pause, err = min(catchUpPause, usual), s.Node.LastBackup.Load().Err
			default:
				err = fmt.Errorf("making a backup in %s: %w", s.To, err)
				if s.folder != nil && errors.Is(err, fs.ErrPermission) {
					err = fmt.Errorf("%w. %s", err, config.ShareFolderAdvice)
				}
				s.Log.Warn("will try again", "error", err)
				pause, retry = min(retry, usual), min(2*retry, usual)
			}
			s.publishStatus(ctx, present, err)
			if isRevoked {
				s.pace.triedAt = time.Now()
			}
			next = time.Now().Add(pause + rand.N(pause))
		}
		if catchUps == 0 || catchUps >= maxCatchUps {
			s.answerRequest(cmp.Or(err, errNotUsable))
		}

		requests := s.requests
		if s.request != nil {
			requests = nil
		}
		select {
		case <-tick:
		case s.request = <-requests:
		case <-ctx.Done():
		}
	}
}

var errNotUsable = errors.New("the node isn't ready")

// answerRequest ends the request for a backup, if there is one.
func (s *Schedule) answerRequest(result error) {
	if s.request != nil {
		s.request <- result
		s.request = nil
	}
}

// describeCurrentState returns the cluster and the basis that a backup would name if it were made now.
func (s *Schedule) describeCurrentState() (backup.About, error) {
	info, err := s.Node.Cluster()
	if err != nil {
		return backup.About{}, err
	}
	b, err := node.View(s.Node, machine.State.RestoreBasis)
	return backup.About{
		Cluster: info.ID, Epoch: b.Epoch, Keys: b.Keys, Roster: b.Roster, Authority: b.Authority,
		Voters: s.Node.Members.Status().ListVoters(),
	}, err
}

func (s *Schedule) publishStatus(ctx context.Context, present backup.About, err error) {
	newest, _ := findNewestRestorable(s.known, present, time.Time{})
	s.newest = newest

	status := &node.LastBackup{Made: newest.Made, Err: err, Every: s.Every, IsUncompared: !s.hasCompared}
	if len(s.foreign) > 0 {
		status.Foreign = s.describeForeign()
	}
	if !newest.Made.IsZero() {
		status.Receipt = node.NewBackupReceipt(newest, s.isOnThisMachine(ctx))
	}
	s.Node.LastBackup.Store(status)
}

// backUpIfDue lists the backups. If one is due and the node is usable, it makes one, and deletes old ones.
func (s *Schedule) backUpIfDue(ctx context.Context, present backup.About, usable bool) error {
	in, err := s.openStore()
	if err != nil {
		return err
	}
	if s.names, err = listBackupNames(ctx, in); isNotExist(err) {
		s.known, s.foreign = nil, nil
	}
	if err != nil {
		return err
	}
	all, unread, err := readDescriptions(ctx, in, s.names)
	if err != nil {
		return err
	}
	var trouble error // that doesn't keep a backup from being made
	if len(unread) > 0 {
		trouble = fmt.Errorf("skipping %d of the earlier files, which can't be read. Make them readable, "+
			"or move them away. The newest one: %w",
			len(unread), unread[len(unread)-1].err)
	}
	s.known = slices.DeleteFunc(all, func(b storedBackup) bool { return b.Cluster != present.Cluster })
	if !usable { // its clock may be wrong, and its log behind
		s.keepKnownForeignApart()
		return trouble
	}
	// Each node can write there. A file for each day to come would keep all nodes from making backups, and look new.
	isDatedAhead := func(b storedBackup) bool { return time.Until(b.correctedDate(s.known)) > time.Minute }
	if i := slices.IndexFunc(s.known, isDatedAhead); i >= 0 {
		trouble = errors.Join(trouble, fmt.Errorf("%q says that it was made at %s, which is in the future. "+
			"Unless the clocks were ahead, find out who has written it, and delete it",
			s.known[i].name, s.known[i].Made.Format(time.RFC3339)))
		s.known = s.known[:i]
	}

	if err := s.separateForeign(ctx, present); err != nil {
		return errors.Join(err, trouble)
	}

	damage := s.dropDamaged(ctx, in, present)
	if errors.Is(damage, ErrFolderStalled) || ctx.Err() != nil {
		return errors.Join(damage, trouble)
	}
	newest, due := findNewestRestorable(s.known, present, time.Now().Truncate(s.Every))
	s.newest = newest
	if !due && s.request == nil && damage == nil && !s.mustSupersedeForeign(newest) && !s.isDueForRevocation(present) {
		return trouble
	}
	from := nextLogStart(s.known, present, s.Keep)
	if damage != nil || len(s.foreign) > 0 { // a restore must need none of those files
		from = 0
	}
	if damage != nil {
		s.Log.Error("replacing a damaged backup; check the storage", "error", damage)
	}

	s.publishStatus(ctx, present, cmp.Or(damage, s.Node.LastBackup.Load().Err)) // a large backup takes minutes
	began := time.Now()
	made, err := s.createBackup(ctx, in, from)
	s.pace.lastTook = time.Since(began)
	if err != nil {
		return errors.Join(err, trouble, damage)
	}
	s.Log.Info("made a backup", "name", made.name, "log_entries", made.Entries())
	s.names[made.name], s.hasSupersededForeign = true, len(s.foreign) > 0
	// After the clock was set back, it may have replaced one of the same name.
	s.known = append(slices.DeleteFunc(s.known, func(b storedBackup) bool { return b.name == made.name }), made)

	err = errors.Join(s.deleteExpired(ctx, in), trouble)
	s.publishStatus(ctx, present, err)
	s.answerRequest(nil)
	return err
}

// deleteExpired deletes the backups that aren't kept. One that the bucket has locked is tried again after the next
// backup.
func (s *Schedule) deleteExpired(ctx context.Context, in store) error {
	locked := 0
	for _, name := range namesToDelete(s.known, s.Keep, s.Every) {
		switch err := in.remove(ctx, name); {
		case err == nil:
			delete(s.names, name)
		case isLocked(err):
			locked++
		default:
			return fmt.Errorf("deleting an old backup: %w", err)
		}
	}

	if locked > 0 {
		s.Log.Info("old backups stay until the bucket's lock allows their deletion", "files", locked)
	}
	return nil
}
