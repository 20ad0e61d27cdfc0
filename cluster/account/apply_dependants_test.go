package account

import "testing"

func TestLogNamesUnfinishedEnrolmentsThatEnd(t *testing.T) {
	w := newWorld(t)
	w.policy.Managed = true
	w.want(Done, w.create())
	w.want(Done, w.device("phone"))
	w.showSeed("seed", "")
	w.want(Done, w.addPhone("pending", "+41445550100"))

	reset := w.commandOf(func(c *Command) { c.Reset = &Reset{Credentials: []string{"phone"}} })
	if got := Apply(w.policy, w.state, reset).Entry.Detail; got != "credentials removed: phone seed pending" {
		t.Errorf("a reset logs %q", got)
	}

	w.want(Done, w.asOwner(w.changePassword(ChangePassword{Security: true, Device: "phone"})))
	if !w.logged("remove-phone", "pending", "never confirmed") {
		t.Errorf("the phone is gone without an entry: %q", w.entries)
	}
}

func TestNewQRCodeGivesNoNewGuessesAtAPhone(t *testing.T) {
	w := holder(t)
	w.phone("p", "+41445550100")
	w.showSeed("first", "")
	w.want(Wrong, w.verify())

	if w.showSeed("second", ""); w.state.Failures != 1 {
		t.Errorf("%d failures are left", w.state.Failures)
	}
}

func TestProtectionKeepsTheLastPhoneDespiteAStepUp(t *testing.T) {
	w := holder(t, "phone")
	w.phone("p", "+41445550100")
	w.want(StepUp, w.removePhone("p"))

	w.signsIn("s", ForChange)
	w.want(Done, w.protect("phone"))
	c := w.removePhone("p")
	c.EditPhone.SignIn = "s"
	w.want(LastPhone, c)
}
