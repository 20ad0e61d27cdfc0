package account

import "testing"

func (w *world) importPhones(numbers ...string) *Command {
	c := w.command()
	c.ImportPhones = &ImportPhones{}
	for _, number := range numbers {
		c.ImportPhones.Phones = append(c.ImportPhones.Phones, Phone{ID: "p" + number[1:], Number: number})
	}
	return c
}

func TestImportedPhonesAreVerifiedAndNeedThePolicy(t *testing.T) {
	w := newWorld(t)
	w.want(Done, w.create())
	w.want(RefusedByPolicy, w.importPhones("+14155550161"))

	w.policy.AllowTwoStepImport = true
	w.want(Done, w.importPhones("+14155550161", "+14155550162"))
	if w.state.VerifiedPhones() != 2 || w.state.Enrolment.Mode != Unprotected {
		t.Errorf("the account has %d phones, in the mode %v", w.state.VerifiedPhones(), w.state.Enrolment.Mode)
	}
}

func TestImportAddsNoPhoneToAnEnrolledAccount(t *testing.T) {
	w := newWorld(t)
	w.policy.AllowTwoStepImport = true
	w.want(Done, w.create())
	w.want(Done, w.importPhones("+14155550161"))

	w.want(StepUp, w.importPhones("+14155550199"))
	w.want(NotFound, w.importPhones())
}

func TestConversionKeepsTheNumbersOfTwoStepVerification(t *testing.T) {
	w := stepper(t)
	w.want(RefusedByPolicy, w.importPhones())

	w.policy.AllowTwoStepImport = true
	w.want(Conflict, w.importPhones("+14155550199"))
	w.want(Done, w.importPhones())

	first := w.state.Phone("t1")
	if first == nil || first.Number != "+14155550161" || w.state.VerifiedPhones() != 2 {
		t.Errorf("the phones are %+v", w.state.Phones)
	}
	if w.state.Enrolment.Mode != Unprotected || len(w.state.TwoStep.Phones) > 0 {
		t.Errorf("two-step verification is left: %+v", w.state.TwoStep)
	}
}
