package machine

import (
	"crypto/sha256"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"strongroom.internal/cluster/account"
)

// expectAdmissionEnd checks how proposals and log entries state an admission without an end date.
func expectAdmissionEnd(t *testing.T, level uint32, end string) {
	admission := AdmitClient{Identity: web, Key: [32]byte{1}, RenewUntil: NoAdmissionEnd}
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

func TestAdmissionWithoutEndSaysSo(t *testing.T) {
	expectAdmissionEnd(t, account.NewestLevel, "suspended (no end date)")
}

// admissionModel is what operators and a client expect after a history of admissions, renewals and suspensions.
type admissionModel struct {
	endDate     account.Time // 0: there is none
	keyIssued   account.Time
	isSuspended bool
	getsNames   bool // the account names of acme, and searches by name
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
	const auditor = "spiffe://test/auditor/ada"
	random := rand.New(rand.NewPCG(1, 2))
	m := newState()
	key, now, seen := newClientKeys(t), dayLength, map[string]bool{}
	renewals := map[bool]int{} // by whether the auditor gets names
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

		switch event := random.IntN(13); {
		case step == 0 || event == 0:
			key, model = newClientKeys(t), admissionModel{endDate: endDate, keyIssued: now, getsNames: true}
			isDone(Command{AdmitClient: &AdmitClient{
				Identity: auditor, Key: sha256.Sum256(key.public), RenewUntil: until, NamesOf: []string{"acme"},
			}})
		case event <= 2:
			reopens := event == 2
			model.endDate, model.keyIssued = endDate, now
			model.isSuspended = model.isSuspended && !reopens
			isDone(Command{ExtendClients: &ExtendClients{Clients: []ClientTerm{{auditor, until}}, Reopen: reopens}})
		case event == 3:
			model.isSuspended = true
			isDone(Command{SuspendClient: &SuspendClient{Identity: auditor}})
		case event == 4:
			model.getsNames = false
			isDone(Command{SuspendClient: &SuspendClient{Identity: auditor, WithholdNames: true}})
		default:
			next, why := newClientKeys(t), model.whyRenewalFails(now)
			if isRenewed := isDone(key.renewal(next, key, next)); isRenewed != (why == "") {
				t.Fatalf("step %d at %d: renewed is %t for %+v", step, now, isRenewed, model)
			}
			if why == "" {
				key, model.keyIssued = next, now
				renewals[model.getsNames]++
			}
			seen[why+", dated: "+strconv.FormatBool(model.endDate != 0)] = true
		}

		for _, client := range must(State{m}.Clients()) {
			hasNames, canSearch := len(client.NamesOf) > 0, !client.NoNameSearch
			if hasNames != model.getsNames || canSearch != model.getsNames {
				t.Fatalf("step %d: the key %+v doesn't have the rights of %+v", step, client, model)
			}
		}
	}

	if len(seen) != 7 { // four outcomes with an end date, and three without
		t.Errorf("the history misses a case: %v", seen)
	}
	if renewals[true] == 0 || renewals[false] == 0 {
		t.Errorf("the history lacks renewals with or without names: %v", renewals)
	}
}
