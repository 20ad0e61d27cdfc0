package health

import (
	"fmt"
	"path"
	"slices"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// troubleRules find what one node can tell of. `strongroom cluster status` adds what takes the answers of all nodes. Each cause has an
// alert of the same name in alerts.yml, unless monitoring.md names it as an exception. tests/docs checks that.
var troubleRules = []struct {
	cause string
	find  func(*facts) []wire.Trouble
}{
	{cause: "client-expired", find: forEachClient(checkClientExpired)},
	{cause: "client-key-ends", find: forEachClient(checkRenewalOverdue)},
	{cause: "client-admission-ends", find: forEachClient(checkAdmissionEnd)},
	{cause: "clients-refused", find: findRefusedClients},
	{cause: "service-down", find: func(f *facts) []wire.Trouble { return append(findDownServices(f), findSuspendedTenants(f)...) }},
	{cause: "connector-fails", find: findFailingConnectors},
	{cause: "codes-undelivered", find: findUndeliveredTo(machine.ToGateway)},
	{cause: "notices-wait", find: findUndeliveredTo(machine.ToFrontend)},
	{cause: "certificate-ends", find: checkCertificateEnd},
	{cause: "authority-ends", find: checkAuthorityEnd},
	{cause: "file-damaged", find: checkLogFiles},
	{cause: "disk-low", find: checkDiskSpace},
	{cause: "log-unsigned", find: checkLogSigned},
	{cause: "logs-differ", find: checkPeersShareLog},
	{cause: "backups-differ", find: checkBackupsMatchLog},
	{cause: "archive-behind", find: findLateArchives},
	{cause: "keeper-behind", find: findLateKeepers},
	{cause: "keeper-copy", find: findBrokenCopies},
	{cause: "deletion-stalled", find: checkDeletionRuns},
	{cause: "witness-fails", find: findFailingWitnesses},
	{cause: "link-cut", find: findCutLinks},
	{cause: "link-slow", find: findSlowLinks},
	{cause: "webhook-blocked", find: findBlockedWebhooks},
	{cause: "disk-slow", find: checkDiskLatency},
	{cause: "module-slow", find: checkModuleLatency},
	{cause: "module-overloaded", find: checkModuleOverload},
	{cause: "clock-off", find: checkClockOffset},
	{cause: "clock-steps", find: checkClockSteps},
	{cause: "machine-fault", find: findMachineFaults},
	{cause: "seal-at-risk", find: checkSealOpensAtNextBoot},
	{cause: "upkeep-fails", find: findUpkeepFailures},
	{cause: "restore-conflict", find: findRestoreConflicts},
	{cause: "guessing", find: checkGuessing},
	{cause: "accounts-locked", find: checkLockedAccounts},
	{cause: "node-is-safe", find: findNodesOnSafe},
	{cause: "rotation-unfinished", find: checkRotationFinished},
	{cause: "roots-outdated", find: findOutdatedRoots},
	{cause: "secrets-exposed", find: findExposedSecrets},
	{cause: "software-module", find: checkSoftwareModules},
}

const (
	oneDay             = 24 * time.Hour
	admissionWarning   = 21 * oneDay
	certificateWarning = 90 * oneDay
	diskWarning        = 30 * oneDay
	diskAlarm          = 3 * oneDay // a weekend
	refusalWarning     = 15 * time.Minute
	bytesPerEntry      = 450 // see performance.md
	maxTroubles        = 200 // of one cause
)

// Causes lists the causes of all troubles that a Monitor can report.
func Causes() (causes []string) {
	for _, r := range troubleRules {
		causes = append(causes, r.cause)
	}
	return causes
}

// findTroubles applies all rules.
func (f *facts) findTroubles() []wire.Trouble {
	return f.findTroublesOf(func(string) bool { return true })
}

// findTroublesOf applies the rules of some causes.
func (f *facts) findTroublesOf(isWanted func(cause string) bool) (all []wire.Trouble) {
	for _, r := range troubleRules {
		if !isWanted(r.cause) {
			continue
		}

		found := r.find(f)
		slices.SortStableFunc(found, func(a, b wire.Trouble) int { return boolToInt(b.StopsSignIns) - boolToInt(a.StopsSignIns) })
		for _, t := range found[:min(len(found), maxTroubles)] {
			t.Cause = r.cause
			all = append(all, t)
		}
	}
	return all
}

func boolToInt(b bool) int {
	if b {
		return 1
	}
	return 0
}

func severityName(critical bool) string {
	if critical {
		return wire.SeverityCritical
	}
	return wire.SeverityWarning
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// warnIf returns a warning about the whole cluster, or nothing.
func warnIf(found bool, t wire.Trouble) []wire.Trouble {
	if !found {
		return nil
	}
	t.Severity = severityName(t.Severity == wire.SeverityCritical)
	return []wire.Trouble{t}
}

// warnOfNodeIf is warnIf for a trouble of this node.
func (f *facts) warnOfNodeIf(found bool, t wire.Trouble) []wire.Trouble {
	t.Node, t.Text = f.node, "node "+f.node+": "+t.Text
	return warnIf(found, t)
}

func forEachClient(rule func(*clientFacts, time.Time) (wire.Trouble, bool)) func(*facts) []wire.Trouble {
	return func(f *facts) (all []wire.Trouble) {
		for i := range f.clients {
			c := &f.clients[i]
			if t, found := rule(c, f.now); found {
				t.Subject, t.StopsSignIns, t.Severity = c.Identity, c.SignsIn(), severityName(c.SignsIn() && c.state.Expired())
				t.Text = "client " + c.Identity + ": " + t.Text
				t.Fix += " If it is no longer needed, suspend it."
				all = append(all, t)
			}
		}
		return all
	}
}

const renewFix = "Run `strongroom client renew` on its machine, and check its renewal timer."

func checkClientExpired(c *clientFacts, _ time.Time) (wire.Trouble, bool) {
	t := wire.Trouble{Due: node.Moment(c.Ends), Fix: "Run `strongroom client reopen " + c.Identity + "`."}
	t.Text = "it is rejected, because its key expired at " + formatTime(t.Due)
	switch c.state {
	case machine.ClientRenewable:
		t.Fix = renewFix
	case machine.ClientAdmissionEnded:
		t.Due = node.Moment(c.RenewUntil)
		t.Text = "it is rejected, because its admission expired at " + formatTime(t.Due)
	}
	return t, c.state.Expired() && c.inUse
}

func checkRenewalOverdue(c *clientFacts, _ time.Time) (wire.Trouble, bool) {
	due := node.Moment(c.Ends)
	return wire.Trouble{Due: due, Text: "it hasn't renewed its key, which expires at " + formatTime(due), Fix: renewFix},
		c.state == machine.ClientRenewalOverdue
}

func checkAdmissionEnd(c *clientFacts, now time.Time) (wire.Trouble, bool) {
	due := node.Moment(c.RenewUntil)
	working := c.state == machine.ClientWorking || c.state == machine.ClientRenewalOverdue || c.state == machine.ClientRenewable && c.inUse
	text := "its admission expires at " + formatTime(due)
	return wire.Trouble{Due: due, Text: text, Fix: "Run `strongroom client extend --ending`."},
		working && due.Sub(now) < admissionWarning
}

// findRefusedClients reports keys that the cluster doesn't know, or that were replaced, once for each name. Anybody can make up a key and
// a name. So a refusal is only a warning, unless the key is known to be a client's, or it names a client that hasn't had a new key
// since a restore. Only the last kind counts for more than a short time.
func findRefusedClients(f *facts) (all []wire.Trouble) {
	places := map[string]int{}
	for _, r := range f.refused {
		if i := slices.IndexFunc(f.clients, func(c clientFacts) bool { return c.Key == r.key }); i >= 0 {
			r.name, r.proven = f.clients[i].Identity, true
		}
		t := wire.Trouble{
			Subject: fmt.Sprintf("%x", r.key),
			Text: fmt.Sprintf("a client that calls itself %q was rejected at %s: its key is unknown",
				r.name, formatTime(r.at)),
			Fix: "If it is yours, have it load its newest key, or run `strongroom client admit`. If not, check the firewall.",
		}
		if i := slices.IndexFunc(f.clients, func(c clientFacts) bool { return c.isSuspendedUnder(r.name) }); i >= 0 {
			t.Fix = "It may be the suspended client " + f.clients[i].Identity +
				". If so, switch it off, and don't admit its key."
			if f.clients[i].isOfSuspendedTenant() {
				t.Fix = "It may be " + f.clients[i].Identity + ", whose tenant is suspended. If so, don't admit its key."
			}
		}

		found := f.now.Sub(r.at) < refusalWarning
		if i := slices.IndexFunc(f.clients, func(c clientFacts) bool { return c.Identity == r.name && !c.Replaced }); i >= 0 {
			c := &f.clients[i]
			switch issued := c.Ends - c.KeyLifetime(); {
			case c.Key == r.key, c.state == machine.ClientSuspended, node.Moment(issued).After(r.at.Add(-time.Second)):
				found = false // another rule reports it, or operators have decided, or it has had a new key since
			case r.proven:
				t.StopsSignIns = c.SignsIn()
				t.Text = "client " + r.name + ": it was rejected at " + formatTime(r.at) + ", because its key was replaced"
				t.Fix = `Have it load its newest key. If it has none, see "A client key was stolen" in incidents.md.`
			case f.epoch.Number > 0 && issued <= f.epoch.Gap:
				found, t.StopsSignIns = true, c.SignsIn()
				t.Text = "client " + r.name +
					": it is rejected, probably because it renewed its key after the backup that was restored"
				t.Fix = "Run `strongroom client renew` on its machine. If it is no longer needed, suspend it."
			}
		}
		t.Severity = severityName(t.StopsSignIns)
		switch i, listed := places[r.name]; {
		case found && !listed:
			places[r.name], all = len(all), append(all, t)
		case found && (t.StopsSignIns || !all[i].StopsSignIns):
			all[i] = t
		}
	}
	return all
}

// isSuspendedUnder reports whether the client is suspended, and has this short name. A key that has never been renewed
// claims no more than that.
func (c *clientFacts) isSuspendedUnder(name string) bool {
	return c.state == machine.ClientSuspended && path.Base(c.Identity) == name
}

// isOfSuspendedTenant reports whether the client would work if its tenant were reopened.
func (c *clientFacts) isOfSuspendedTenant() bool {
	return c.state == machine.ClientSuspended && !c.Suspended
}

func checkCertificateEnd(f *facts) []wire.Trouble {
	due, verb := f.CertificateEnds, "expires"
	if !f.now.Before(due) {
		verb = "expired"
	}
	return f.warnOfNodeIf(!due.IsZero() && due.Sub(f.now) < certificateWarning, wire.Trouble{
		Due: due, StopsSignIns: true, Severity: severityName(!f.now.Before(due)),
		Text: "the node certificate " + verb + " at " + formatTime(due),
		Fix:  "Automatic renewal has failed. Check the node's clock and its log.",
	})
}

// checkAuthorityEnd is for clusters that release 1.5.0 created. Nodes and Go clients go on without a person.
func checkAuthorityEnd(f *facts) []wire.Trouble {
	left := f.authorityEnds.Sub(f.now)
	return warnIf(left > 0 && left < certificateWarning, wire.Trouble{
		Due: f.authorityEnds, StopsSignIns: true, Text: "the first CA certificate expires at " + formatTime(f.authorityEnds),
		Fix: "Run `strongroom client renew` for each client whose authority.pem has only one certificate.",
	})
}

// checkDiskSpace estimates when the log fills the disk. Other files count only by the space that they take now.
// The disks of all nodes fill together, so the trouble is critical while people can still sign in.
func checkDiskSpace(f *facts) []wire.Trouble {
	t := wire.Trouble{
		StopsSignIns: true, Text: fmt.Sprintf("the disk has %d of %d MiB free", f.freeBytes>>20, f.diskBytes>>20),
		Fix: "Enlarge the disk, or run `strongroom log prune`. See \"A disk is full\" in troubleshooting.md.",
	}
	room, daily := float64(f.freeBytes)-float64(f.minFreeBytes), f.entriesPerDay*bytesPerEntry
	isFullWithin := func(d time.Duration) bool { return room < daily*float64(d/oneDay) }
	isCritical := f.freeBytes < 2*f.minFreeBytes || isFullWithin(diskAlarm)
	t.Severity = severityName(isCritical)

	if room >= 0 && isFullWithin(diskWarning) {
		t.Due = f.now.Add(time.Duration(room / daily * float64(oneDay))).Truncate(time.Hour)
		t.Text += ", and the audit log will fill it by about " + t.Due.UTC().Format(time.DateOnly)
	}
	switch {
	case room < 0:
		t.StopsSignIns = false // the check "log" reports that
		t.Text += fmt.Sprintf(": the node verifies no codes until it has %d MiB", f.minFreeBytes>>20)
	case isCritical:
		t.Text += fmt.Sprintf(": the node is about to stop, at %d MiB", f.minFreeBytes>>20)
	}

	isLow := isCritical || isFullWithin(diskWarning) || f.freeBytes < f.diskBytes/10
	return f.warnOfNodeIf(f.diskBytes > 0 && isLow, t)
}

func checkLogSigned(f *facts) []wire.Trouble {
	return warnIf(!f.unsigned.IsZero() && f.now.Sub(f.unsigned) > 2*time.Minute, wire.Trouble{
		Severity: wire.SeverityCritical, Text: "audit log entries since " + formatTime(f.unsigned) + " are unsigned",
		Fix: "A majority must sign. Start the nodes that are down, or reconnect their TPMs or HSMs.",
	})
}

func findLateArchives(f *facts) (all []wire.Trouble) {
	for _, a := range f.archivers {
		all = append(all, warnIf(f.now.After(node.Moment(a.Due)), wire.Trouble{
			Subject: a.Client, Due: node.Moment(a.Due), Text: "the archive of " + a.Client + " last ran at " + formatTime(node.Moment(a.Ran)),
			Fix: "Read `journalctl -u strongroom-archive` on its machine. If it is no longer needed, suspend that client.",
		})...)
	}
	return all
}

func findFailingWitnesses(f *facts) (all []wire.Trouble) {
	for _, w := range f.witnesses {
		t := wire.Trouble{Subject: w.URL, Text: w.Text}
		if w.Next {
			t.Due = time.Date(f.now.UTC().Year()+1, 1, 1, 0, 0, 0, 0, time.UTC)
		}
		all = append(all, warnIf(w.Next || f.now.Sub(w.Since) > time.Hour, t)...)
	}
	return all
}

func checkClockOffset(f *facts) []wire.Trouble {
	return f.warnOfNodeIf(f.clockOffset.Abs() > 500*time.Millisecond, wire.Trouble{
		Text: fmt.Sprintf("the clock differs from the other nodes' by %v", f.clockOffset.Round(time.Millisecond)),
		Fix:  `Repair NTP on the node. See "Clocks" in troubleshooting.md.`,
	})
}

// checkClockSteps warns before the nodes' allowance for steps, two minutes, is used up.
func checkClockSteps(f *facts) []wire.Trouble {
	return f.warnOfNodeIf(f.clockSteps.Abs() > 90*time.Second, wire.Trouble{
		StopsSignIns: true,
		Text: fmt.Sprintf("clock steps add up to %v. Beyond 2m, a step of all clocks stops the nodes",
			f.clockSteps.Round(time.Second)),
		Fix: "Check the time server. The sum shrinks by 10 seconds a day. " +
			"After such a stop, run `strongroom clock` on one node.",
	})
}

func checkGuessing(f *facts) []wire.Trouble {
	return warnIf(f.guessed > 0, wire.Trouble{
		Text: "an attacker may be guessing codes on many accounts",
		Fix:  "Find the front-end with `strongroom log entries --outcome wrong`. Block the attacker there.",
	})
}

func checkLockedAccounts(f *facts) []wire.Trouble {
	return warnIf(f.Locked >= 10, wire.Trouble{
		Text: fmt.Sprintf("%d users are locked out. An attacker may know their passwords", f.Locked),
		Fix:  "Find the front-end with `strongroom log entries --outcome locked`, and tell its owners.",
	})
}
