package machine

import (
	"crypto/sha256"
	"fmt"
	"os"
	"testing"

	"strongroom.internal/cluster/account"
)

// A node that replays stored commands has to decide them as their release did. The tests in this file and in
// levels_upgrade_test.go pin that, and are the only ones that choose an older feature level.

func TestReplayAppliesEachRuleFromItsLevelOn(t *testing.T) {
	for name, rule := range map[string]struct {
		level         uint32
		observe       func(t *testing.T, level uint32) string
		before, since string
	}{
		"backdated approvals":      {1, approveBackdated, "done, 7 days", "ended, 0 days"},
		"a deletion":               {1, deleteWithoutStrict, "done, 0 left", "not-yet, 1 left"},
		"unsigned new seals":       {1, resealUnsigned, "done, finished true", "bad-signature, finished false"},
		"unsigned effects":         {2, signWithoutEffects, "size 100", "size 0"},
		"a second archive":         {2, correctArchive, "false", "true"},
		"a deletion and a restore": {2, deleteAfterRestore, "done", "not-yet"},
		"links in a full outbox":   {2, overflowOutbox, "0 links, done", "1 links, notices-full"},
		"an unchanged policy":      {2, raceUnchangedPolicy, "0 days", "30 days"},
		"an approved node":         {2, removeApprovedNode, "1 waiting", "0 waiting"},
		"a spoilt tag":             {3, spoilResealedSeed, "spoilt", "intact"},
		"many damaged seeds":       {3, listTooManyDamagedSeeds, "too-many", "done"},
		"an expired key":           {4, renewExpiredKey, "refused-by-policy", "done"},
		"a long detail":            {6, logLongRemark, "1", "3"},
		"a node as the safe":       {6, makeNodeTheSafe, "done", "refused-by-policy"},
		"a change of signers":      {6, removeSigner, "logged false, stored false", "logged true, stored true"},
		"an officer's own account": {6, countApprovers, "2 and 3", "2 and 2"},
		"a repeated suspension":    {7, repeatSuspension, "", "conflict"},
		"a sign-in's notice":       {8, beginWithFullOutbox, "notices-full", "done"},
		"a long backlog":           {8, beginWithLongBacklog, "1 queued", "0 queued"},
		"votes on the clock":       {8, voteOnClock, "0 corrections", "1 corrections"},
		"a shorter retention":      {8, shortenRetention, string(DeletionOff), string(DeletionOn)},
		"dates of clock errors":    {9, correctClocksTwice, "map[]", "map[1:9 2:1]"},
		"a writer of backups":      {9, reportBackupWriter, "false", "true"},
	} {
		t.Run(name, func(t *testing.T) {
			for level, want := range map[uint32]string{rule.level - 1: rule.before, rule.level: rule.since} {
				if got := rule.observe(t, level); got != want {
					t.Errorf("at level %d: %q, want %q", level, got, want)
				}
			}
		})
	}
}

func resealUnsigned(t *testing.T, level uint32) string {
	m, c := foundedAtLevel(t, level)
	m.enrol(t, "ann", 1)
	q := m.sealAgain(t, m.rotate(t, c, 2), 9, func(name string) []byte { return seedOf(name, 2) })
	q.Resealed, q.Signature = nil, nil

	outcome := m.apply(t, Command{ReplaceSeals: q})
	return fmt.Sprintf("%v, finished %t", outcome, m.wrapping(t).Cursor == nil)
}

// signWithoutEffects has two of three nodes sign a checkpoint but not their effects, and returns the size that counts.
func signWithoutEffects(t *testing.T, level uint32) string {
	all := replicas(t, 100)
	for _, r := range all {
		r.setLevel(level)
	}
	applyAll(t, all, LogCommand{Time: 1000, Intend: &Intend{}})

	for _, r := range all[:2] {
		cmd := r.sign(t)
		cmd.Sign.EffectsSignature = nil
		applyAll(t, all, cmd)
	}
	return fmt.Sprint("size ", all[2].checkpoint(t, "2026").Size)
}

func listTooManyDamagedSeeds(t *testing.T, level uint32) string {
	m, c := foundedAtLevel(t, level)
	safe := m.rotate(t, c, 2)
	q := &ReplaceSeals{Version: 2, Damaged: make([]DamagedSeed, maxDamaged+1)}
	q.Signature = signWith(t, safe, ResealedText("one", 2, nil))
	return m.apply(t, Command{ReplaceSeals: q}).String()
}

func renewExpiredKey(t *testing.T, level uint32) string {
	m, old, next := newStateAtLevel(level), newClientKeys(t), newClientKeys(t)
	client := Client{Identity: web, Key: sha256.Sum256(old.public), Ends: 7 * dayLength, RenewUntil: 365 * dayLength}
	m.Set(clientKey(client.Key), Encode(client))

	renewal := old.renewal(next, old, next)
	renewal.Time = client.Ends
	return m.apply(t, renewal).String()
}

// countApprovers returns how many of three officers may approve an act about an account that is one's own: by the
// officer's entry in the policy, and by name alone.
func countApprovers(t *testing.T, level uint32) string {
	m, _ := foundedAtLevel(t, level)
	m.addDesk()
	count := func(name string) int {
		return len(must(State{m}.Approvers(&Command{ResetAccounts: newActsFor(name)[0]})).Operators)
	}
	return fmt.Sprintf("%d and %d", count("olga"), count(ottosOtherAccount))
}

// repeatSuspension returns the outcome of a proposal to lift a suspension that is then repeated.
func repeatSuspension(t *testing.T, level uint32) string {
	m, _ := foundedAtLevel(t, level)
	m.addDesk()
	m.proposeToLiftSuspension(t, nil)
	m.actOn(t, "ann", account.Command{Suspend: &account.Suspend{}})
	return m.readProposal(t, "act").Outcome
}

func beginWithFullOutbox(t *testing.T, level uint32) string {
	m := outboxWithBacklog(t, maxPending)
	m.setLevel(level)
	return m.run(t, beginningOf("s1")).Outcome.String()
}

func beginWithLongBacklog(t *testing.T, level uint32) string {
	m := outboxWithBacklog(t, maxPendingForSignIns)
	m.setLevel(level)
	m.run(t, beginningOf("s1"))
	return fmt.Sprintf("%d queued", m.count(pendingPrefix))
}

func voteOnClock(t *testing.T, level uint32) string {
	all := replicas(t, 5)
	all[0].setLevel(level)
	all[0].head.Time = int64(wrongTime)
	for _, voter := range all[:2] {
		applyAll(t, all[:1], voter.voteForClock(testTime))
	}
	return fmt.Sprintf("%d corrections", must(State{all[0]}.Clock()).Count)
}

// shortenRetention returns the state of the automatic deletion after operators have set fewer days.
func shortenRetention(t *testing.T, level uint32) string {
	l := newKeptLogAtLevel(t, level)
	l.decide(&sevenDays, "alice", "bob")
	_, state, err := State{l.memory}.Deletion()
	l.check(err)
	return string(state)
}

func reportBackupWriter(t *testing.T, level uint32) string {
	return fmt.Sprint(hasWriterAfterReport(t, level, Member{ID: "n1"}))
}

// attempt tries something in a new cluster, and returns the outcome.
type attempt func(*testing.T, memory, council) account.Outcome

func attemptCommand(cmd Command) attempt {
	return func(t *testing.T, m memory, _ council) account.Outcome { return m.apply(t, cmd) }
}

// attemptAct has two operators approve an act. If it is refused, it must have changed nothing.
func attemptAct(act Command) attempt {
	return func(t *testing.T, m memory, c council) account.Outcome {
		before := m.apart()
		outcome := m.carryOut(t, c, "act", act)
		if outcome != account.Done && !m.apart().equal(before) {
			t.Errorf("the act is %v, and has changed the state", outcome)
		}
		return outcome
	}
}

func attemptProposal(q Propose) attempt {
	return func(t *testing.T, m memory, _ council) account.Outcome {
		m.addDesk()
		q.ID, q.Node, q.Until = idOf("act"), "n1", dayLength
		return m.apply(t, Command{Propose: &q})
	}
}

func attemptOfficersCommand(q *ResetAccounts) attempt {
	return func(_ *testing.T, m memory, _ council) account.Outcome {
		m.addDesk()
		return must(State{m}.Decide(q.accountCommandFor(q.Accounts[0], 1))).Result.Outcome
	}
}

func TestReplayRefusesEachCommandBelowItsLevel(t *testing.T) {
	const desk = HelpdeskPrefix + "desk"
	officersActs := newActsFor("ann")
	pass := Command{ResetAccounts: officersActs[0]}
	auditors := []AdmitClient{{Identity: setupAuditor, RenewUntil: dayLength}}
	labelled := Command{ApproveNode: &ApproveNode{Labels: softwareLabels}}

	for name, c := range map[string]struct {
		level uint32
		try   attempt
	}{
		"an archiver's run":       {4, attemptArchiveRun},
		"a tenant's setup":        {5, attemptAct(Command{SetUpTenant: exampleSetup()})},
		"a help desk's proposal":  {5, attemptProposal(Propose{By: desk, Act: pass})},
		"a temporary pass":        {5, attemptOfficersCommand(officersActs[0])},
		"another invitation":      {5, attemptOfficersCommand(officersActs[1])},
		"lifting a suspension":    {5, attemptOfficersCommand(officersActs[2])},
		"a setup with an auditor": {6, attemptAct(Command{SetUpTenant: &SetUpTenant{Tenant: "acme", Auditors: auditors}})},
		"a setup with a gateway":  {6, attemptAct(Command{SetUpTenant: &SetUpTenant{Tenant: "acme", Gateway: &exampleGateway}})},
		"an image":                {6, attemptAct(approveExample)},
		"a rotation of all keys":  {6, attemptKeySet},
		"a node's labels":         {6, attemptProposal(Propose{By: "alice", Act: labelled})},
		"the safe's label":        {6, attemptSafeLabel},
		"an acknowledgement":      {6, attemptCommand(Command{Remark: &Remark{Acknowledges: []string{"node/n2"}}})},
		"a safe's statement":      {7, attemptSafeStatement},
		"a drill":                 {7, attemptDrill},
		"a recovery recipient":    {7, attemptRecoveryRecipient},
		"undoing a stop":          {7, attemptResume},
		"a support case": {9, attemptProposal(Propose{
			By: desk, Act: pass, SupportCase: &SupportCase{TicketNumber: "HELP-123"},
		})},
	} {
		t.Run(name, func(t *testing.T) {
			for level, want := range map[uint32]account.Outcome{c.level - 1: account.RefusedByPolicy, c.level: account.Done} {
				m, operators := foundedAtLevel(t, level)
				if got := c.try(t, m, operators); got != want {
					t.Errorf("at level %d: %v, want %v", level, got, want)
				}
			}
		})
	}
}

func attemptArchiveRun(t *testing.T, m memory, _ council) account.Outcome {
	m.Set(clientKey([32]byte{}), Encode(Client{Identity: setupAuditor}))
	outcome := m.apply(t, Command{Archive: &Archive{Tree: "2026", Size: 10, Run: &ArchiveRun{setupAuditor, 48}}})
	if archivers := must(State{m}.Archivers()); (len(archivers) == 1) != (outcome == account.Done) {
		t.Errorf("the run is %v, and the archivers are %+v", outcome, archivers)
	}
	return outcome
}

func attemptKeySet(t *testing.T, m memory, c council) account.Outcome {
	_, safe := newSafe(t)
	rotation := &RotateKey{Version: 2, All: true, Safe: safe, Nodes: must(State{m}.KeyHolders())}
	return attemptAct(Command{RotateKey: rotation})(t, m, c)
}

func attemptSafeLabel(t *testing.T, m memory, _ council) account.Outcome {
	safe, _ := m.storeFirstSafe(t)
	label := SafeLabel{Kind: KindHardware}
	return m.apply(t, Command{LabelSafe: &LabelSafe{label, signWith(t, safe, label.Text("one"))}})
}

func attemptSafeStatement(t *testing.T, m memory, _ council) account.Outcome {
	safe, public := m.storeFirstSafe(t)
	q := &SafeStatement{Safe: public}
	q.Signature = signWith(t, safe, q.Text("one"))
	return m.apply(t, Command{ReportSafe: q})
}

func attemptDrill(t *testing.T, m memory, _ council) account.Outcome {
	safe, public := m.storeFirstSafe(t)
	q := &Drill{Number: 1, Safe: public}
	q.Signature = signWith(t, safe, q.Text("one"))
	return m.apply(t, Command{Drill: q})
}

func attemptRecoveryRecipient(t *testing.T, m memory, _ council) account.Outcome {
	safe, _ := m.storeFirstSafe(t)
	q := &RecoveryRecipient{Key: make([]byte, recipientKeySize), Version: 1}
	q.Signature = signWith(t, safe, q.Text("one"))
	return m.apply(t, Command{SetRecoveryRecipient: q})
}

func attemptResume(t *testing.T, m memory, c council) account.Outcome {
	_, id := newSplitCluster(t).makeNotice()
	q := &ResumeFormer{Epoch: id}
	for _, name := range []string{"alice", "bob"} {
		q.Signatures = append(q.Signatures, c.sign(t, name, ActNamespace, id.ResumeText()))
	}
	return m.apply(t, Command{ResumeFormer: q})
}

func TestReplayRefusesCopyReportsBelowLevel8(t *testing.T) {
	for level, want := range map[uint32]account.Outcome{7: account.RefusedByPolicy, 8: account.Done} {
		if got := newKeptLogAtLevel(t, level).report("a", 0); got != want {
			t.Errorf("at level %d: %v, want %v", level, got, want)
		}
	}
}

func TestReplayRefusesAFounderWithLabelsBelowLevel6(t *testing.T) {
	for level, isValid := range map[uint32]bool{5: false, 6: true} {
		found := Command{Found: &Found{Member: Member{Labels: softwareLabels}, Level: &Level{Number: level}}}
		if err := new(Machine).Check(found.Encode(), "", 0); (err == nil) != isValid {
			t.Errorf("at level %d: %v", level, err)
		}
	}
}

func TestReplayAdmitsSharedModulesBelowLevel6(t *testing.T) {
	expectSharedModules(t, 5, account.Done)
	expectSharedModules(t, 6, account.RefusedByPolicy)
}

func TestReplayLogsNoAuthorityBelowLevel6(t *testing.T) {
	expectAuditDetails(t, 5, false)
	expectAuditDetails(t, 6, true)
}

func TestReplayDatesAnAdmissionWithoutEndBelowLevel8(t *testing.T) {
	expectAdmissionEnd(t, 7, "9999-01-01T00:00:00Z")
	expectAdmissionEnd(t, 8, "suspended (no end date)")
}

func TestReplayRecordsNoUptimeBelowLevel8(t *testing.T) {
	m, operators := foundedAtLevel(t, 7)
	stamp := LogCommand{Time: uptimeStart, Node: "n2", Timestamp: &Timestamp{Term: 1}}
	must(new(Machine).Apply(m, stamp.Encode()))
	approveAt(1, sevenDays, "alice", "bob")(t, m, operators)

	var fields map[int]any
	if err := Decode(Encode(must(State{m}.Standing())), &fields); err != nil {
		t.Fatal(err)
	}
	if fields[9] != nil || m[uptimeRecord] != nil {
		t.Errorf("the state or the standing has a record that 1.9.0 doesn't know: %v", fields[9])
	}
}

// A cluster of the first releases has no operators, and a token admits its nodes.
func TestReplayAdmitsOneNodeWithAJoinToken(t *testing.T) {
	m, hash := newStateAtLevel(0), sha256.Sum256([]byte("secret"))
	m.apply(t, Command{AddToken: &AddToken{Hash: hash, Expires: 100}})

	for _, step := range []struct {
		now  account.Time
		node string
		want account.Outcome
	}{{101, "n2", account.NotFound}, {100, "n2", account.Done}, {100, "n3", account.NotFound}} {
		admit := Command{Time: step.now, Admit: &Admit{Token: hash, Member: Member{ID: step.node}}}
		if got := m.apply(t, admit); got != step.want {
			t.Errorf("%s at %d: %v, want %v", step.node, step.now, got, step.want)
		}
	}
}

func TestReplayWritesTheGoldenTextsOfActs(t *testing.T) {
	for i, act := range goldenActs() {
		level := uint32(1)
		if isPruneOfLevel0(act) {
			level = 0
		}
		if diff := diffGoldenAct(t, level, i); diff != "" {
			t.Errorf("the text changed (-want +got):\n%s", diff)
		}
	}
}

func TestReplayWritesTheGoldenTextOfASetup(t *testing.T) {
	expectGoldenSetup(t, 5)
}

func TestReplayWritesTheGoldenTextsOfRetention(t *testing.T) {
	golden := string(must(os.ReadFile("testdata/golden/retention.txt")))
	if diff := newKeptLogAtLevel(t, 7).diffGoldenTexts(golden); diff != "" {
		t.Errorf("the texts changed (-want +got):\n%s", diff)
	}
}
