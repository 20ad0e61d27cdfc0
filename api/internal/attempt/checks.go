package attempt

import (
	"fmt"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
)

// ErrPasskeyRequired ends an attempt with a code and without a sign-in, if the tenant takes only passkeys for that.
var ErrPasskeyRequired = fmt.Errorf("the tenant requires a passkey: %w", node.ErrPolicy)

// TooSoonError ends an attempt before its code is compared, because a restore has spent the right one too. Its answer is too_soon, and
// not 503: clients would ask all nodes in vain, and a gateway may let people in without a code while the cluster is unavailable.
type TooSoonError struct{ Until account.Time }

func (TooSoonError) Error() string { return "no code can be judged so soon after a restore" }

// checkPasskeyRequired is for codes without a sign-in. Apply refuses them too, but charges for them because they were compared. So
// after the first failure they aren't compared: a program that repeats its code must not lock the account.
// A code for signing in is never compared, and goes on to Apply, which logs its refusal.
func (e evaluation) checkPasskeyRequired() error {
	if e.state == nil || e.state.Failures == 0 || e.state.Answered(e.cmd.Request, e.cmd.Time) {
		return nil
	}
	if e.cmd.Verify != nil && e.cmd.Verify.Confirms { // the policy allows that
		return nil
	}

	policy, err := e.Node.PolicyWithLevel(e.cmd.Tenant)
	if err == nil && policy.PasskeyRequired && !e.state.IsEveryCodeRefusedByPolicy(policy, e.cmd) {
		return ErrPasskeyRequired
	}
	return nil
}

// checkRestoreWait returns a TooSoonError in the minutes after a restore. It doesn't see the code, so right and wrong ones get the same
// answer. A sent code that is live can be judged, so a guess at it is compared and charged as always.
func (e evaluation) checkRestoreWait(credential string) error {
	epoch, err := e.Node.Epoch()
	if err != nil {
		return err
	}
	until := epoch.Unjudged(e.state, credential, e.cmd.Time)
	if until == 0 || node.Settled(e.state, e.cmd) {
		return nil
	}
	if e.cmd.Enter != nil {
		if live, _ := e.liveCodes(channelFilter(credential)); len(live) > 0 {
			return nil
		}
	}
	return TooSoonError{until}
}

// isAlreadyDecided reports whether a code's outcome is known without the module: the request was answered before, or the account is
// locked, or it has two-step verification, which refuses such codes for free. The account must exist.
func (e evaluation) isAlreadyDecided() bool {
	return node.Settled(e.state, e.cmd) || e.state.Enrolment.Mode == account.TwoStep
}

// isEveryCodeRefused reports that no comparison could help. Apply asks the same, and charges only for a code that was
// compared.
func (e evaluation) isEveryCodeRefused() bool {
	policy, err := e.Node.PolicyWithLevel(e.cmd.Tenant)
	if err != nil {
		return false
	}
	return e.state.IsEveryCodeRefusedByPolicy(policy, e.cmd) || e.state.IsEveryCodeRefusedByRules(policy, e.cmd)
}
