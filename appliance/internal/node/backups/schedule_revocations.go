package backups

import (
	"slices"
	"time"

	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// A restore would undo a suspension, a theft report or a reset that no backup has. So each of these brings the next
// backup forward. They are paced, because any client can cause them.

const (
	// maxExtraBackups is how many of those backups a period has at most: one in five minutes, if it is a day.
	maxExtraBackups = 288
	// idleFactor is how many times longer than its last backup a node rests before such a backup.
	idleFactor = 20
	// turnsPerPause spreads the nodes over a pause, so that the later ones find the backup of the first.
	turnsPerPause = 10
)

// revocationPace decides when a revocation that the newest backup lacks makes another one due.
type revocationPace struct {
	every    time.Duration // the schedule's period
	lastTook time.Duration // of this node's last backup
	triedAt  time.Time     // when this node has last tried to make one for a revocation
	// lackedSince is when this node has noticed the revocation; zero: the newest backup has all.
	lackedSince time.Time
}

// dueTime returns when a node makes the backup. turn is its position among the voters.
func (p revocationPace) dueTime(newest time.Time, turn int) time.Time {
	pause := p.every / maxExtraBackups
	rest := max(pause, idleFactor*p.lastTook)
	earliest := slices.MaxFunc([]time.Time{p.lackedSince, newest.Add(rest), p.triedAt.Add(rest)}, time.Time.Compare)
	return earliest.Add(time.Duration(turn) * pause / turnsPerPause)
}

// isDueForRevocation reports whether the newest known backup lacks a revocation, and this node's turn has come.
func (s *Schedule) isDueForRevocation(present backup.About) bool {
	newest := s.newest
	index, err := node.View(s.Node, machine.State.LastRevocation)
	if err != nil || index == 0 || index < newest.NextIndex() || newest.Made.IsZero() {
		s.pace.lackedSince = time.Time{}
		return false
	}

	if s.pace.lackedSince.IsZero() {
		s.pace.lackedSince = time.Now()
	}
	turn := max(slices.Index(present.Voters, s.Node.NodeID), 0)
	return !time.Now().Before(s.pace.dueTime(newest.Made, turn))
}
