package attempt

import (
	"context"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/message"
	"strongroom.internal/hsm/otp"
)

// comparer is a proof whose wrong codes count once.
type comparer interface {
	// compare asks the module, and writes the matches into the command. right says that one of them isn't spent.
	compare(ctx context.Context, e evaluation) (right bool, err error)
}

// compareUnlessRepeated has a wrong code count once: see account.WrongText. It sets repeat to a MAC of text, and compares
// unless the account remembers that MAC. text is the code, and all that decides with which codes it is compared.
//
// Most codes are right, at an account that remembers nothing. They need no MAC.
func (e evaluation) compareUnlessRepeated(ctx context.Context, proof comparer, text string, repeat *[]byte) (err error) {
	compareFirst := e.state == nil || len(e.state.WrongTexts) == 0
	if compareFirst {
		isRight, err := proof.compare(ctx, e)
		if err != nil {
			return err
		}
		if isRight {
			return nil
		}
	}
	if *repeat, err = e.computeRepeatMAC(ctx, text); err != nil {
		return err
	}
	if !compareFirst && !e.state.Repeated(*repeat, e.cmd.Time) {
		_, err = proof.compare(ctx, e)
	}
	return err
}

// computeRepeatMAC returns the MAC by which the account remembers a wrong code, under whichever key. For a new code it is the MAC
// under the present key.
func (e evaluation) computeRepeatMAC(ctx context.Context, text string) (repeat []byte, err error) {
	present := e.cmd.TypedKey()
	for _, key := range append(e.state.OtherKeysOfWrongTexts(present), present) {
		mac, err := e.Node.Fingerprint(ctx, key, message.New("strongroom/wrong-code/v1", e.cmd.Tenant, e.cmd.Account, text))
		if err != nil {
			return nil, err
		}
		if repeat = mac[:account.RepeatSize]; e.state.Repeated(repeat, e.cmd.Time) {
			break
		}
	}
	return repeat, nil
}

// bindEnterToState notes in the command Enter which credentials and sent codes the account had when it was evaluated.
func (e evaluation) bindEnterToState() {
	e.cmd.Enter.Keys, e.cmd.Enter.Made = e.state.Keys, e.state.Channels.Made
}

// compareEnteredCodes notes in the command Enter each live code, and each code of a credential, that equals one of codes. If a
// credential is named, only its codes count. typed is the proof's textForRunToMAC.
func (e evaluation) compareEnteredCodes(ctx context.Context, credential string, codes []otp.Code, typed string) error {
	live, sent := e.liveCodes(channelFilter(credential))
	candidates := e.state.Candidates(credential, e.cmd.Time)
	for i := range candidates {
		if x := e.state.SignIn(e.cmd.Enter.SignIn); x != nil && x.Own == candidates[i].Credential.ID {
			candidates[i].Spent = account.MaxCounter // a device can't be the second factor for itself
		}
	}

	request := hsm.Attempt{Codes: codes, Sent: sent}
	if e.cmd.CodeMAC == nil {
		request.Typed = e.TypedMessage(typed)
	}
	m, matches, err := e.matchOrDecoy(ctx, candidates, request)
	e.cmd.Enter.Matches = matches
	recordSentMatches(e.cmd.Enter, live, m)
	return err
}

// matchOrDecoy is Node.Match. Without any candidate, it takes as long as with one.
func (e evaluation) matchOrDecoy(ctx context.Context, candidates []account.Candidate, request hsm.Attempt) (hsm.Matched, []account.Match, error) {
	if len(candidates) == 0 {
		request.Records = node.Decoy(e.state, e.cmd.Time)
	}
	return e.Node.Match(ctx, e.cmd, request, candidates)
}

// channelFilter chooses the channels of a credential; all, if none is named.
func channelFilter(credential string) func(channel string) bool {
	return func(channel string) bool {
		return credential == "" || channel == account.DeviceChannel(credential) || channel == account.PhoneChannel(credential)
	}
}

// liveCodes lists the sent codes of some channels that the command Enter may be, for the core and for the module.
func (e evaluation) liveCodes(includes func(channel string) bool) (live []account.LiveCode, sent []hsm.SentCode) {
	for _, l := range e.state.Live(e.cmd.Enter.SignIn, e.cmd.Time) {
		if includes(l.Channel) {
			live = append(live, l.LiveCode)
			code := node.SentCode(account.CodeMessage(e.cmd.Tenant, e.cmd.Account, l.SignIn, l.Channel, l.N))
			code.Version = e.state.KeyVersions.OfCode(l.N)
			sent = append(sent, code)
		}
	}
	return live, sent
}

// recordSentMatches notes in a command which live codes were equal.
func recordSentMatches(q *account.Enter, live []account.LiveCode, m hsm.Matched) {
	q.MACs += m.MACs
	for _, i := range m.Sent {
		q.Codes = append(q.Codes, live[i])
	}
}
