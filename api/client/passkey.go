package client

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/audit"
)

// ErrUnproven means that a node has lied, or that its answer can't be proven now. Don't let the person in, and don't tell them
// that they were wrong: begin again. The next call goes to another node.
var ErrUnproven = errors.New("the node's answer is not proven to be genuine, so don't let the person in")

// Passkeys makes sign-ins that a passkey can finish. Keep one for the life of your program. It is safe for concurrent use.
//
// To register a key, begin with the purpose change, and name the attempt's sign-in in a [wire.NewPasskey]. To have a change
// signed, begin with a [wire.PasskeyChange], verify, and send the change [WithStepUp].
type Passkeys struct {
	Client *Client
	// Tenant is your tenant, which must have a relying party in its policy. A passkey counts only with a receipt that a
	// majority of the nodes has signed. If Tenant is set, so do codes. Otherwise, you trust the node that accepts one.
	Tenant string
	// LogPolicy is the path of a file with the keys of the log, from `strongroom audit policy`. It is read at each check. If
	// it is empty, the keys are those that more than half of Config.Nodes report. So list every node there, each once.
	LogPolicy string

	cachedKeys      atomic.Pointer[cachedLogKeys]
	confirmedTenant atomic.Pointer[string] // without Tenant: the one that a majority of the nodes has named
}

// Attempt is a sign-in that waits for its proof. Keep it where the person can't change it, for one browser, and use it once.
type Attempt struct {
	Account   string `json:"account"`
	SignIn    string `json:"sign_in"`
	Challenge []byte `json:"challenge,omitzero"`
	// Unconfirmed is TENANT/ACCOUNT in the challenge, if only one node has named them. A passkey counts only if a majority
	// confirms them. A code doesn't wait for that.
	Unconfirmed string `json:"unconfirmed,omitzero"`
}

// IsChallengeOf reports whether the options have the attempt's challenge, and no other.
func (a Attempt) IsChallengeOf(options *wire.PasskeyOptions) bool {
	text := base64.RawURLEncoding.EncodeToString(a.Challenge)
	return options.Get.Challenge == text && (options.Create == nil || options.Create.Challenge == text)
}

// Begin is BeginSignIn with options for the browser, in the sign-in's Passkey. It computes the challenge itself and refuses
// any other, because a browser doesn't show what is signed.
//
// With a Tenant, the answer has passed [Passkeys.CheckSignIn], and Signed and BrowserToken aren't sent, because no receipt
// could confirm them. Without one, the options are nil if the tenant has no passkeys.
func (p *Passkeys) Begin(ctx context.Context, account string, begin wire.NewSignIn) (*wire.SignIn, Attempt, error) {
	request := *cmp.Or(begin.Passkey, &wire.PasskeyRequest{})
	request.Random = []byte(rand.Text())
	begin.Passkey = &request
	if p.Tenant != "" {
		begin.Signed, begin.Browser, begin.BrowserToken = nil, Secret{}, Secret{}
	}

	x, err := p.Client.BeginSignIn(ctx, account, begin)
	if err != nil {
		return nil, Attempt{}, err
	}

	attempt := Attempt{Account: account, SignIn: x.ID}
	switch {
	case p.Tenant != "":
		attempt, err = p.CheckSignIn(ctx, account, begin, x)
	case x.Passkey != nil:
		offered := storedName{x.Passkey.Tenant, x.Passkey.Account}
		attempt, err = p.checkChallenge(account, offered, &begin, x)
		attempt.Unconfirmed = offered.String()
	}
	if err != nil {
		return nil, Attempt{}, err
	}
	return x, attempt, nil
}

// CheckSignIn checks a node's answer to a request that has begun a sign-in with fresh Passkey.Random. It is for programs
// that send the request themselves. It trusts no single node, also without a Tenant. Its errors are ErrUnproven.
//
// An answer that lets the user in at once has no challenge, and no receipt. It passes only if the request has allowed
// for that, and if a majority of the nodes says that the account isn't keys-only. The Attempt is then empty.
func (p *Passkeys) CheckSignIn(ctx context.Context, account string, begin wire.NewSignIn, x *wire.SignIn) (Attempt, error) {
	letsIn := !x.Permit.IsZero() || x.State == wire.SignInTrusted || x.State == wire.SignInPasswordOnly
	if letsIn {
		x.ID, x.Passkey = "", nil
		return Attempt{}, p.checkImmediateSignIn(ctx, account, &begin)
	}

	if x.Passkey == nil || x.ID == "" {
		err := errors.New("the sign-in has no options for a passkey; set passkey_rp_id in the tenant's policy")
		return Attempt{}, p.abandonNodeAsUnproven(err)
	}
	offered := storedName{x.Passkey.Tenant, x.Passkey.Account}
	name, err := p.confirmStoredName(ctx, Attempt{Account: account, SignIn: x.ID}, offered)
	if err != nil {
		return Attempt{}, p.abandonNodeAsUnproven(fmt.Errorf("confirming the account's stored name: %w", err))
	}
	return p.checkChallenge(account, name, &begin, x)
}

// checkImmediateSignIn checks a node's claim that the password, or a trusted browser or device, is enough. One node can
// sign in to an account that isn't keys-only anyway, so only those that are need protection.
func (p *Passkeys) checkImmediateSignIn(ctx context.Context, account string, begin *wire.NewSignIn) error {
	hasProofOfTrust := begin.Signed != nil || !begin.BrowserToken.IsZero() || !begin.Remembered.IsZero()
	if begin.Mark == nil && !hasProofOfTrust {
		return p.abandonNodeAsUnproven(errors.New("the node lets the user in, although the request asks for a second factor"))
	}

	_, err := p.Client.AskMajority(ctx, func(ctx context.Context) (string, error) {
		found, err := p.Client.GetAccount(ctx, account)
		switch {
		case wire.ProblemName(err) == "not-found":
		case err != nil:
			return "", err
		case found.Protection.KeysOnly:
			return "", errors.New("the account takes only passkeys")
		}
		return "needs no passkey", nil
	})
	if err != nil {
		return p.abandonNodeAsUnproven(fmt.Errorf("confirming that the user needs no passkey: %w", err))
	}
	return nil
}

// storedName names an account as its challenges do.
type storedName struct{ tenant, account string }

func (n storedName) String() string { return n.tenant + "/" + n.account }

// confirmAttempt checks that the names in an attempt's challenge are those of its account. Otherwise, a node could
// choose whose passkey signs.
func (p *Passkeys) confirmAttempt(ctx context.Context, attempt Attempt) error {
	if attempt.Unconfirmed == "" {
		return nil
	}

	tenant, account, _ := strings.Cut(attempt.Unconfirmed, "/")
	offered := storedName{tenant, account}
	confirmed, err := p.confirmStoredName(ctx, attempt, offered)
	if err != nil {
		return p.abandonNodeAsUnproven(fmt.Errorf("confirming the account's stored name: %w", err))
	}
	if confirmed != offered {
		return p.abandonNodeAsUnproven(errors.New("the node's passkey challenge is that of another account or tenant"))
	}
	return nil
}

// confirmStoredName returns the names in a sign-in's challenge. It asks all nodes unless the options have the expected
// ones: the tenant may fold names, or the node may offer an account of its own.
func (p *Passkeys) confirmStoredName(ctx context.Context, attempt Attempt, offered storedName) (storedName, error) {
	expected := storedName{p.Tenant, attempt.Account}
	if confirmed := p.confirmedTenant.Load(); confirmed != nil {
		expected.tenant = cmp.Or(p.Tenant, *confirmed)
	}
	hasTenant := p.Tenant != "" || (expected.tenant != "" && expected.tenant == offered.tenant)
	if hasTenant && offered.account == attempt.Account {
		return expected, nil
	}

	const path = "/v1/accounts/{account}/sign-ins/{id}"
	names, err := p.Client.getFromMajority(ctx, parseStoredName, path, attempt.Account, wire.BareSignInID(attempt.SignIn))
	if err != nil {
		return storedName{}, err
	}

	tenant, stored, _ := strings.Cut(names, "/")
	p.confirmedTenant.Store(&tenant)
	return storedName{cmp.Or(p.Tenant, tenant), stored}, nil
}

// parseStoredName returns TENANT/ACCOUNT from a sign-in's options, or "" if it has none.
func parseStoredName(signIn []byte) string {
	var x wire.SignIn
	if wire.Unmarshal(signIn, &x) != nil || x.Passkey == nil {
		return ""
	}
	return storedName{x.Passkey.Tenant, x.Passkey.Account}.String()
}

// checkChallenge computes a sign-in's challenge, and compares it with the options.
func (p *Passkeys) checkChallenge(account string, name storedName, begin *wire.NewSignIn, x *wire.SignIn) (Attempt, error) {
	challenge, err := wire.PasskeyChallenge(name.tenant, name.account, x.ID, begin, x.Passkey.Serial)
	if err != nil {
		return Attempt{}, p.abandonNodeAsUnproven(err)
	}

	attempt := Attempt{Account: account, SignIn: x.ID, Challenge: challenge}
	if !attempt.IsChallengeOf(x.Passkey) {
		err := fmt.Errorf("the node's passkey challenge doesn't belong to this sign-in in the tenant %q", name.tenant)
		return Attempt{}, p.abandonNodeAsUnproven(err)
	}
	return attempt, nil
}

// Verify sends the proof of an attempt. Send codes through it too. Otherwise a node could say that a code was right, even for
// an account that takes none. With a Tenant or a passkey, the answer has passed [Passkeys.CheckAnswer].
func (p *Passkeys) Verify(ctx context.Context, attempt Attempt, proof wire.Verification) (*wire.Answer, error) {
	if attempt.SignIn == "" {
		return nil, errors.New("the passkey attempt has no sign-in id (Attempt.SignIn): begin a new sign-in")
	}

	if proof.Passkey != "" {
		if err := p.confirmAttempt(ctx, attempt); err != nil {
			return nil, err
		}
	}

	needsReceipt := p.Tenant != "" || proof.Passkey != ""
	proof.SignIn, proof.Receipt = attempt.SignIn, proof.Receipt || needsReceipt
	answer, err := p.Client.Verify(ctx, attempt.Account, proof)
	if err != nil {
		return nil, err
	}

	if needsReceipt {
		if err := p.CheckAnswer(ctx, attempt, proof, answer); err != nil {
			return nil, err
		}
	}
	return answer, nil
}

// CheckAnswer checks a node's answer to the proof of an attempt. It is for programs that send the proof themselves. It
// trusts no single node, also without a Tenant. Its errors are ErrUnproven.
//
// An answer that has a permit, or says accepted or done, needs a receipt. Its Method, its Assurance and a passkey's
// Credential are set to those of the log's entry. Only a passkey can prove a password reset in this way.
func (p *Passkeys) CheckAnswer(ctx context.Context, attempt Attempt, proof wire.Verification, answer *wire.Answer) error {
	claimsSuccess := answer.Outcome == wire.Accepted || answer.Outcome == wire.Done || !answer.Permit.IsZero()
	if !claimsSuccess {
		return nil
	}

	entry, err := p.verifyReceipt(ctx, attempt.Account, answer.Receipt, logKeysMaxAge)
	if err != nil { // the checkpoint was late, or a node was replaced
		var receipt []byte
		if receipt, err = p.Client.GetReceipt(ctx, attempt.Account, fmt.Sprint(answer.Entry)); err == nil {
			answer.Receipt = string(receipt)
			entry, err = p.verifyReceipt(ctx, attempt.Account, answer.Receipt, 0)
		}
	}
	if err != nil {
		return p.abandonNodeAsUnproven(err)
	}

	said := map[string]string{}
	for part := range strings.SplitSeq(entry.Detail, ", ") {
		name, value, _ := strings.Cut(part, " ")
		said[name] = value
	}

	// The challenge covers the tenant, the account, the sign-in, its purpose and its change.
	sum := sha256.Sum256(attempt.Challenge)
	isOfTenant := p.Tenant == "" || entry.Tenant == p.Tenant
	isOfAttempt := entry.Subject == wire.BareSignInID(attempt.SignIn) && said["challenge"] == hex.EncodeToString(sum[:])
	isOfProof := (said["method"] == wire.MethodPasskey) == (proof.Passkey != "")
	if entry.Outcome != wire.Accepted || !isOfTenant || !isOfAttempt || !isOfProof {
		err := fmt.Errorf("entry %d of the log doesn't say that this proof finished this sign-in", entry.Index)
		return p.abandonNodeAsUnproven(err)
	}

	answer.Method, answer.Assurance = said["method"], cmp.Or(said["assurance"], "password")
	if proof.Passkey != "" {
		answer.Credential = entry.Key
	}
	return nil
}

// abandonNodeAsUnproven sends the next call to another node, and returns ErrUnproven. It hides the type of the cause, because a
// node's problem must not pass for a decision about the person.
func (p *Passkeys) abandonNodeAsUnproven(cause error) error {
	p.Client.nodes.abandonCurrent()
	return fmt.Errorf("%w: %v", ErrUnproven, cause)
}

// logKeysMaxAge is how long the keys of the log are used before the nodes are asked again. It bounds how long the key of a
// removed node counts.
const logKeysMaxAge = time.Minute

type cachedLogKeys struct {
	text      string
	fetchedAt time.Time
}

// verifyReceipt checks a receipt with keys that are no older than maxAge. If the nodes don't agree on newer ones, the old ones stay.
func (p *Passkeys) verifyReceipt(ctx context.Context, account, receipt string, maxAge time.Duration) (*audit.Entry, error) {
	keys := cmp.Or(p.cachedKeys.Load(), &cachedLogKeys{})
	if p.LogPolicy != "" {
		text, err := readText(p.LogPolicy)
		if err != nil {
			return nil, fmt.Errorf("reading the keys of the log: %w", err)
		}
		keys = &cachedLogKeys{text: string(text)}
	} else if time.Since(keys.fetchedAt) >= maxAge {
		text, err := p.Client.getFromMajority(ctx, func(b []byte) string { return string(b) }, "/v1/accounts/{account}/receipts/policy", account)
		if keys = (&cachedLogKeys{cmp.Or(text, keys.text), time.Now()}); keys.text == "" {
			return nil, fmt.Errorf("asking for the keys of the log: %w", err)
		}
		p.cachedKeys.Store(keys)
	}
	policy, err := audit.ParsePolicy([]byte(keys.text))
	if err != nil {
		return nil, err
	}
	proven, err := audit.VerifyReceipt(policy, []byte(receipt))
	if err != nil {
		return nil, err
	}
	return proven.Entry, nil
}
