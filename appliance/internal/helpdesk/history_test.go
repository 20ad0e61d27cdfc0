package helpdesk

import (
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
)

func refuseLastSignIn(s *situation, operation, factor, reason string) {
	s.Account.History.SignIns[0] = wire.PastSignIn{
		At: noon, Result: "refused", Operation: operation, Factor: factor, Reason: reason, Count: 1,
	}
}

func addDenials(s *situation, reasons ...string) {
	for _, reason := range reasons {
		denial := wire.PastSignIn{At: noon, Result: "refused", Operation: "deny-sign-in", Reason: reason, Count: 1}
		s.Account.History.Denials = append(s.Account.History.Denials, denial)
	}
}

func addWrongCodes(s *situation, isCleared bool) {
	s.Account.Warnings = []wire.Warning{{At: noon, Kind: wire.WarningWrongCodes, Cleared: isCleared}}
}

func TestVerdictIsGreenOnlyWithoutDoubt(t *testing.T) {
	for name, c := range map[string]struct {
		change       func(*situation)
		tone         string
		firstFinding string
	}{
		"all is well":       {func(*situation) {}, toneGood, "was accepted"},
		"a mistaken denial": {func(s *situation) { addDenials(s, "mistake") }, toneGood, "was accepted"},
		"a denial":          {func(s *situation) { addDenials(s, "mistake", "denied") }, toneBad, "Don't Allow"},
		"an older alarm":    {func(s *situation) { addDenials(s, "denied", "not-me") }, toneBad, "That Wasn't Me"},
		"also kept out":     {func(s *situation) { addDenials(s, "not-me"); suspendApp(s) }, toneBad, "That Wasn't Me"},
		"a refusal":         {func(s *situation) { refuseLastSignIn(s, "verify", "code", "wrong") }, toneUnsure, "has failed"},
		"a failed search":   {func(s *situation) { s.Account.History.Incomplete = true }, toneUnsure, "may be missing"},
		"no history":        {func(s *situation) { s.Account.History = nil }, toneUnsure, "may be missing"},
		"only a number":     {func(s *situation) { s.Account.Credentials[0].Kind = wire.KindPhone }, toneGood, "only by text"},
		"a new password after a denial": {func(s *situation) {
			addDenials(s, "not-me")
			s.Person.PasswordSet = "20260302120100Z"
		}, toneUnsure, "That Wasn't Me"},
		"a denial after a new password": {func(s *situation) {
			addDenials(s, "not-me")
			s.Person.PasswordSet = "20260302115900Z"
		}, toneBad, "That Wasn't Me"},
		"wrong codes":                        {func(s *situation) { addWrongCodes(s, false) }, toneBad, "several wrong codes"},
		"wrong codes, and a reported change": {func(s *situation) { addWrongCodes(s, true) }, toneUnsure, "wrong codes"},
		"wrong codes, and a change in the directory": {func(s *situation) {
			addWrongCodes(s, false)
			s.Person.PasswordSet = "20260302120100Z"
		}, toneUnsure, "several wrong codes"},
		"waived": {func(s *situation) {
			s.Account.Credentials, s.Account.HadFactor, s.Account.Waiver = nil, false, &wire.Waiver{Until: noon}
		}, toneUnsure, "never set up"},
		"a text that wasn't sent": {func(s *situation) {
			s.Account.Attempts = []wire.Attempt{{Operation: "send-code", Outcome: "too-soon", Entry: 9}}
		}, toneUnsure, "too soon"},
	} {
		s := healthySituation()
		c.change(&s)
		page := newPersonPage(caseFile{situation: s})
		if page.Verdict.Tone != c.tone || !strings.Contains(page.Findings[0].Text, c.firstFinding) {
			t.Errorf("%s: %+v, %+v", name, page.Verdict, page.Findings)
		}
	}
}

func TestAdviceBlamesTheClockOnlyForTheCodeOfAnApp(t *testing.T) {
	for _, factor := range []string{"code", "browser", "device", "passkey", "backup_code", "app_password"} {
		for _, kind := range []string{wire.KindAuthenticator, wire.KindPhone} {
			s := healthySituation()
			s.Account.Credentials[0].Kind = kind
			refuseLastSignIn(&s, "verify-"+factor, factor, "wrong")

			advice := diagnoseLastAttempt(s, s.readHistory()).Advice
			if strings.Contains(advice, "clock") != (factor == "code" && kind == wire.KindAuthenticator) {
				t.Errorf("a wrong %s of somebody with a %s: %s", factor, kind, advice)
			}
		}
	}
}

func TestVerdictSaysWhatBecameOfAWarning(t *testing.T) {
	for want, change := range map[string]func(*situation){
		"password has changed": func(*situation) {},
		"have dismissed it":    func(s *situation) { s.Account.Warnings[0].Dismissed = true },
		"last attempt was refused": func(s *situation) {
			later := s.Account.Warnings[0].At.Add(time.Minute)
			s.Account.Attempts = []wire.Attempt{{Operation: "send-code", Outcome: "too-soon", Entry: 9, At: later}}
		},
	} {
		s := healthySituation()
		addWrongCodes(&s, true)
		change(&s)
		if got := newPersonPage(caseFile{situation: s}).Verdict.Text; !strings.Contains(got, want) {
			t.Errorf("the verdict is %q, want %q", got, want)
		}
	}
}
