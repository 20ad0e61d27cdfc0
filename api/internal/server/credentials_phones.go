package server

import (
	"cmp"
	"context"
	"fmt"

	"github.com/nyaruka/phonenumbers/v2"

	"strongroom.internal/api/internal/attempt"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
)

// addPhone adds a phone that a code has to confirm. A number that the account has already stays as it is.
func (a *API) addPhone(ctx context.Context, c *call, r *wire.NewCredential) (*wire.Answer, error) {
	if err := validatePhoneNumber("phone.number", r.Phone.Number); err != nil {
		return nil, err
	}

	id, err := a.node.NewID()
	if err != nil {
		return nil, err
	}

	number, err := a.node.SealNumber(ctx, c.Tenant, c.Account, r.Phone.Number.Reveal())
	if err != nil {
		return nil, err
	}

	answer, err := a.commitNewCredential(ctx, c, account.Command{CreateAccount: c.createAccount, AddPhone: &account.AddPhone{
		Phone: account.Phone{ID: id, Number: number, Label: r.Name}, SignIn: c.StepUp, Guarded: true,
	}})
	if err != nil || r.Phone.Channel == "" {
		return answer, err
	}

	state, err := a.readAccount(ctx, c)
	if err != nil {
		return nil, err
	}

	phone := state.Phone(answer.Issued.Credential)
	if phone == nil {
		return nil, node.ErrNotFound // removed meanwhile
	}
	if phone.Verified != 0 {
		return answer, nil
	}

	c.extendIdempotencyKey("code")
	c.language = r.Phone.Language
	sent, err := a.commitSendCode(ctx, c, account.Command{
		SendPhone: &account.SendPhone{Phone: phone.ID, Voice: r.Phone.Channel == wire.ChannelVoice},
	})
	if err != nil {
		return nil, err
	}
	sent.Issued = answer.Issued
	return sent, nil
}

// importPhones adds phones that need no confirmation, or converts those of two-step verification.
func (a *API) importPhones(ctx context.Context, c *call, r *wire.PhoneImport) (*wire.Answer, error) {
	if err := a.node.NeedLevel(ctx, account.LevelPhoneImports); err != nil {
		return nil, err
	}
	phones, err := a.sealNewPhones(ctx, c, r.Phones)
	if err != nil {
		return nil, err
	}

	command := account.Command{ImportPhones: &account.ImportPhones{Phones: phones, SignIn: c.StepUp}}
	answer, _, err := a.commitAndAnswer(ctx, c, command)
	return answer, err
}

// sealNewPhones checks the field phones of a request, and gives each phone an id.
func (a *API) sealNewPhones(ctx context.Context, c *call, list []wire.NewCredential) (phones []account.Phone, _ error) {
	for i, p := range list {
		field := fmt.Sprintf("phones[%d]", i)
		if p.Phone == nil {
			return nil, invalidField(field+".phone", "is required")
		}

		err := cmp.Or(validateTexts(field+".name", p.Name), validatePhoneNumber(field+".phone.number", p.Phone.Number))
		if err != nil {
			return nil, err
		}

		id, err := a.node.NewID()
		if err != nil {
			return nil, err
		}

		number, err := a.node.SealNumber(ctx, c.Tenant, c.Account, p.Phone.Number.Reveal())
		if err != nil {
			return nil, err
		}
		phones = append(phones, account.Phone{ID: id, Number: number, Label: p.Name})
	}
	return phones, nil
}

// editPhoneCommand returns the command that changes a phone. Fields that the request leaves out stay as they are.
func editPhoneCommand(state *account.State, c *call, r *wire.CredentialChange) *account.EditPhone {
	q := &account.EditPhone{Phone: c.ID, SignIn: c.StepUp}
	for i := range state.Phones {
		if state.Phones[i].ID == c.ID {
			q.Label, q.Position = state.Phones[i].Label, uint8(i)
		}
	}
	if r.Name != nil {
		q.Label = *r.Name
	}
	if r.Position != nil {
		q.Position = uint8(*r.Position)
	}
	return q
}

func wirePhone(id, label, masked string, added, verified account.Time) wire.Credential {
	w := wire.Credential{
		ID: id, Kind: wire.KindPhone, Name: label, State: wire.StateActive, AddedAt: node.Moment(added),
		Phone: &wire.Phone{Masked: masked, VerifiedAt: node.Moment(verified)},
	}
	if verified == 0 {
		w.State = wire.StatePending
	}
	return w
}

// attemptPhoneConfirmation checks a typed code against the one that was sent to the unconfirmed phone c.ID. The
// parameter named also is an optional callback, which extends the command with changes that depend on the code being
// right. Convert the result with confirmationAnswer.
//
// A four-digit code confirms a phone of two-step verification instead.
func (a *API) attemptPhoneConfirmation(ctx context.Context, c *call, typed wire.Secret, also attempt.Func) (account.Result, error) {
	if isTwoStepCode(typed) && also == nil {
		return a.attemptTwoStepCode(ctx, c, c.ID, typed)
	}

	code, err := parseCode("code", typed)
	if err != nil {
		return account.Result{}, err
	}

	policy, err := a.node.Policy(c.Tenant)
	if err != nil {
		return account.Result{}, err
	}

	result, err := a.runTypedAttempt(ctx, c, typed.Reveal(), func(state *account.State, cmd *account.Command) error {
		q := &account.VerifyPhone{
			Phone: c.ID, MACs: node.AttemptMACs(cmd), Code: state.LivePhoneCode(policy, c.ID, cmd.Time),
		}
		cmd.VerifyPhone = q
		if q.Code != 0 && !node.Settled(state, cmd) {
			sent := node.SentCode(account.CodeMessage(cmd.Tenant, cmd.Account, "", account.PhoneChannel(c.ID), q.Code))
			sent.Version = state.KeyVersions.OfCode(q.Code)
			right, err := a.node.MatchSent(ctx, cmd, code, sent, a.newAttempt(c).TypedMessage(typed.Reveal()))
			if err != nil {
				return err
			}
			q.MACs++
			q.Evaluated, q.Matched = true, right
		}

		if also == nil {
			return nil
		}
		return also(state, cmd)
	})
	if err == nil && result.Outcome == account.Exists {
		err = node.ErrExists // the phone is confirmed: there is nothing to attempt
	}
	return result, err
}

// refusePendingPhone refuses a verification that names an unconfirmed phone as its credential. That phone's code signs
// nobody in, so even the right one would be charged as wrong.
func (a *API) refusePendingPhone(ctx context.Context, c *call, credential string) error {
	if credential == "" {
		return nil
	}

	state, err := a.node.Account(c.Tenant, c.Account)
	if err != nil || state.Find(credential) != nil {
		return err
	}

	if err := a.node.Sync(ctx); err != nil { // the phone may have been added or confirmed on another node
		return err
	}
	if state, err = a.node.Account(c.Tenant, c.Account); err != nil {
		return err
	}

	if phone := state.Phone(credential); phone != nil && phone.Verified == 0 {
		return invalidField("credential", "is a phone that isn't confirmed yet: "+
			"send its code to POST /v1/accounts/{account}/credentials/{id}/confirmations")
	}
	return nil
}

// validatePhoneNumber accepts a number that can exist, in E.164 format.
func validatePhoneNumber(field string, number wire.Secret) error {
	parsed, err := phonenumbers.Parse(number.Reveal(), "")
	if err != nil || !phonenumbers.IsValidNumber(parsed) ||
		phonenumbers.Format(parsed, phonenumbers.E164) != number.Reveal() {
		return invalidField(field, "must be a phone number in E.164 format, such as +14155550132")
	}
	return nil
}
