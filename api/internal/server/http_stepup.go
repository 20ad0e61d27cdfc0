package server

import (
	"context"
	"crypto/ed25519"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"strings"

	"strongroom.internal/api/internal/permit"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
)

// takesStepUp reports whether the operation reads the header Step-Up. The others ignore it, so that a front-end can send
// it with every request.
func (o operation) takesStepUp() bool {
	return o.changesAccount() && o.allowed&enroller != 0 && o.allowed&verifier == 0
}

// parseStepUp checks the form of the header Step-Up. It has a permit, or the id of a sign-in. The id can have its secret,
// or a colon and the signature of its session's key.
func (c *call) parseStepUp(values []string) error {
	if len(values) > 1 {
		return invalidField("Step-Up", "must be sent once")
	}
	if c.stepUpHeader = values[0]; c.hasPermitHeader() {
		return nil
	}

	id, encoded, isSigned := strings.Cut(values[0], ":")
	if !isValidID(id) {
		return invalidField("Step-Up", "must be a permit, or the id of one sign-in")
	}
	signature, err := base64.RawURLEncoding.DecodeString(encoded)
	if isSigned && (err != nil || len(signature) != ed25519.SignatureSize) {
		return invalidField("Step-Up", "must have an Ed25519 signature after its colon, in base64url without padding")
	}

	c.StepUp, c.stepUpSuffix = permit.SplitSignInID(id)
	c.StepUpSignature = string(signature)
	return nil
}

func (c *call) hasPermitHeader() bool { return permit.LooksLikePermit(c.stepUpHeader) }

// checkStepUp checks the MAC of the permit or of the secret in Step-Up, and notes the result for the call's commands. A
// wrong one is no error here, because the change may need no step-up.
func (a *API) checkStepUp(ctx context.Context, o *operation, c *call) error {
	hasMAC := c.hasPermitHeader() || c.stepUpSuffix != ""
	if !hasMAC || !o.takesStepUp() {
		return nil
	}
	if err := a.node.NeedLevel(ctx, account.LevelPermits); err != nil {
		return err
	}
	state, _, err := a.readCurrentAccountAndPolicy(ctx, c)
	if err != nil {
		return err
	}

	if !c.hasPermitHeader() {
		c.HasStepUpSecret, err = a.isSecretOfStepUp(ctx, c, state)
		return err
	}

	given, err := a.readPermit(ctx, c, state, c.stepUpHeader)
	c.Permit, c.StepUp = &given, given.SignIn
	return err
}

// isSecretOfStepUp reports whether Step-Up has the secret of its sign-in. state may be nil.
func (a *API) isSecretOfStepUp(ctx context.Context, c *call, state *account.State) (bool, error) {
	if state.SignIn(c.StepUp) == nil {
		return false, nil
	}
	versions, err := a.node.ListPermitKeyVersions()
	if err != nil {
		return false, err
	}

	const newestVersions = 2 // a sign-in outlasts one rotation at most
	for _, version := range versions[:min(len(versions), newestVersions)] {
		key, err := a.node.PermitKey(ctx, version)
		if err != nil {
			return false, err
		}

		right := permit.Key(key).SignInSuffix(c.ownerOfAccount(state), c.StepUp)
		if subtle.ConstantTimeCompare([]byte(right), []byte(c.stepUpSuffix)) == 1 {
			return true, nil
		}
	}
	return false, nil
}

// explainStepUp adds to ErrStepUp which kind of step-up is needed. Otherwise, the client would try another one of the
// same kind, which would fail too. It never reads the account.
func (a *API) explainStepUp(c *call, err error) error {
	if _, isExplained := errors.AsType[detailedError](err); isExplained || !errors.Is(err, node.ErrStepUp) {
		return err
	}

	policy, errPolicy := a.node.PolicyWithLevel(c.Tenant)
	switch {
	case errPolicy != nil:
		return err
	case policy.SignedStepUps && policy.Level < account.LevelPermits:
		return detailedError{err, "the tenant's policy has signed_step_ups, so a fresh sign-in counts only with the " +
			"signature of its session's key. Have the owner make this change in the portal"}
	case c.Permit != nil && c.Permit.IsPasswordOnly(): // its user may have no code to type
		return errPasswordNeeded
	case policy.EnforcesStepUps() && policy.PasskeyRequired:
		return detailedError{err, "the tenant's policy has passkey_required, so only a passkey can step up once the " +
			"account has one"}
	}
	return detailedError{err, "have the owner finish a sign-in with the purpose change, and send its permit as Step-Up"}
}

// isRefusedPass reports whether the call's Step-Up names a sign-in with a temporary pass, and the policy refuses those.
func (a *API) isRefusedPass(c *call, state *account.State) bool {
	policy, err := a.node.PolicyWithLevel(c.Tenant)
	return err == nil && policy.EnforcesStepUps() && state.IsSignInByPass(c.StepUp)
}
