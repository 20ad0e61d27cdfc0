package machine

import (
	"crypto/sha256"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"strongroom.internal/cluster/account"
)

// Below level 8, nodes of earlier releases must derive the same text and the same log entry.
func TestAdmissionWithoutEndSaysSoFromLevel8(t *testing.T) {
	admission := AdmitClient{Identity: web, Key: [32]byte{1}, RenewUntil: NoAdmissionEnd}
	for level, end := range map[uint32]string{7: "9999-01-01T00:00:00Z", 8: "suspended (no end date)"} {
		for _, c := range []struct {
			act  Command
			line string
		}{
			{Command{AdmitClient: &admission}, end},
			{Command{SetUpTenant: &SetUpTenant{Tenant: "acme", Clients: []AdmitClient{admission}}}, end},
			{
				Command{ExtendClients: &ExtendClients{Clients: []ClientTerm{{web, NoAdmissionEnd}}}},
				"1970-01-02T00:00:00Z -> " + end,
			},
		} {
			m, operators := foundedAtLevel(t, level)
			m.Set(clientKey(admission.Key), Encode(Client{Identity: web, Key: admission.Key, RenewUntil: dayLength}))

			p := m.propose(t, "one", c.act)
			if !strings.Contains(p.Text, "\nrenew until: "+c.line+"\n") || p.Needed != 2 {
				t.Errorf("at level %d, %d operators sign:\n%s", level, p.Needed, p.Text)
			}
			entries := strings.Join(m.approveAndListEntries(t, operators, p), "\n")
			if !strings.Contains(entries, ", renewed until "+end) {
				t.Errorf("at level %d, the log has:\n%s", level, entries)
			}
		}
	}
}

// admissionModel is what operators and a client expect after a history of admissions, renewals and suspensions.
type admissionModel struct {
	endDate     account.Time // 0: there is none
	keyIssued   account.Time
	isSuspended bool
}

func (a admissionModel) whyRenewalFails(now account.Time) string {
	switch {
	case a.isSuspended:
		return "suspended"
	case a.endDate != 0 && now >= a.endDate:
		return "end date"
	case now >= a.keyIssued+37*dayLength:
		return "stale key"
	}
	return ""
}

func TestClientRenewsUntilSuspensionEndDateOrStaleKey(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	m := memory{levelRecord: Encode(Level{Number: LevelUntilSuspended})} // without operators, acts need no proposal
	key, now, seen := newClientKeys(t), dayLength, map[string]bool{}
	var model admissionModel
	isDone := func(cmd Command) bool {
		cmd.Time = now
		return m.apply(t, cmd) == account.Done
	}

	for step := range 1000 {
		now += []account.Time{1, 1, 6, 20, 36, 37}[random.IntN(6)] * dayLength
		until, endDate := NoAdmissionEnd, account.Time(0)
		if random.IntN(2) == 0 {
			until, endDate = now+50*dayLength, now+50*dayLength
		}

		switch event := random.IntN(12); {
		case step == 0 || event == 0:
			key, model = newClientKeys(t), admissionModel{endDate: endDate, keyIssued: now}
			isDone(Command{AdmitClient: &AdmitClient{Identity: web, Key: sha256.Sum256(key.public), RenewUntil: until}})
		case event <= 2:
			reopens := event == 2
			model = admissionModel{endDate: endDate, keyIssued: now, isSuspended: model.isSuspended && !reopens}
			isDone(Command{ExtendClients: &ExtendClients{Clients: []ClientTerm{{web, until}}, Reopen: reopens}})
		case event == 3:
			model.isSuspended = true
			isDone(Command{SuspendClient: &SuspendClient{Identity: web}})
		default:
			next, why := newClientKeys(t), model.whyRenewalFails(now)
			if isRenewed := isDone(key.renewal(next, key, next)); isRenewed != (why == "") {
				t.Fatalf("step %d at %d: renewed is %t for %+v", step, now, isRenewed, model)
			}
			if why == "" {
				key, model.keyIssued = next, now
			}
			seen[why+", dated: "+strconv.FormatBool(model.endDate != 0)] = true
		}
	}

	if len(seen) != 7 { // four outcomes with an end date, and three without
		t.Errorf("the history misses a case: %v", seen)
	}
}
