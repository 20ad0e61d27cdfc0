package radius

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/netip"
	"strings"
	"time"

	layeh "layeh.com/radius"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

// exchange is the work on one request.
type exchange struct {
	*Server
	from    Client
	gateway netip.Addr
	id      identity
}

const (
	noCluster   = "the cluster could not be asked"
	noKey       = "the cluster refuses this server"
	noDirectory = "the directory could not be asked"
)

// decide has the directory and the cluster decide a request. Without a decision there is no reply. Each call to the cluster has
// an Idempotency-Key that follows from the request. So a repeated request charges no second attempt, also after this server was
// started again.
func (x exchange) decide(ctx context.Context, request *layeh.Packet) reply {
	if request.Code == layeh.CodeStatusServer {
		return x.status(ctx)
	}
	a, err := readAttempt(request, x.from)
	if err != nil {
		return x.reject(err.Error())
	}
	if x.checksPassword() && a.signIn != "" {
		if a.signIn = openState(x.from, a.name, a.signIn); a.signIn == "" {
			return x.reject("the State doesn't show that this name's password was right")
		}
	}
	r := a.read(x.from, x.checksPassword())
	if r.form == "" {
		return x.reject("the password has a form that the gateway doesn't accept")
	}
	person, err := x.identify(ctx, a.name, r.password)
	if err != nil {
		return x.drop(noDirectory, err)
	}
	if person.Account == "" {
		return x.reject(cmp.Or(person.Refused, "the directory refuses"))
	}
	if x.from.LowerCase && !person.Exact {
		person.Account = strings.ToLower(person.Account)
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	if r.form != Challenge {
		return x.verify(ctx, a.name, person, r.proof)
	}
	signIn, err := x.cluster.AskForCode(x.id.once(ctx, "begin"), client.Prompt{Account: person.Account, Service: x.from.Service, Address: a.address})
	if err != nil {
		return x.refused(err)
	}
	if client.TakesNoCode(signIn) {
		return x.reject("the account or its tenant takes only passkeys, or there is no such account", "entry", signIn.Entry)
	}
	x.note("Access-Challenge", "entry", signIn.Entry)
	prompt := "Enter your code"
	if client.AsksNoDevice(signIn) {
		prompt = "Enter the code from the settings of your device"
	}
	return reply{code: layeh.CodeAccessChallenge, prompt: prompt, state: x.state(a.name, signIn.ID)}
}

func (x exchange) checksPassword() bool { return x.directory != nil && !x.from.ChecksPassword }

func (x exchange) status(ctx context.Context) reply {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	if err := x.cluster.CanVerify(ctx); err != nil {
		return x.undecided(err)
	}
	if x.directory != nil {
		if err := x.directory.Ready(ctx); err != nil {
			return x.drop(noDirectory, err)
		}
	}
	return reply{code: layeh.CodeAccessAccept}
}

// identify asks the directory about a name, and about the password unless that is zero.
func (x exchange) identify(ctx context.Context, name string, password wire.Secret) (Person, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	switch {
	case x.directory == nil:
		return Person{Account: name}, nil
	case password.IsZero():
		return x.directory.Find(ctx, name)
	}
	return x.directory.Authenticate(ctx, name, password)
}

func (x exchange) verify(ctx context.Context, name string, person Person, proof wire.Verification) reply {
	v, err := x.cluster.Verify(x.id.once(ctx, "verify"), person.Account, proof)
	if err != nil {
		return x.refused(err)
	}
	// Done: the code is right, and the gateway has checked the password before it.
	if client.AnswersPrompt(v) || v.Outcome == wire.Done && !proof.PasswordAndCode.IsZero() {
		x.note("Access-Accept", "entry", v.Entry)
		return reply{code: layeh.CodeAccessAccept, attributes: x.from.attributes(person.Groups)}
	}
	why := v.Outcome
	switch why {
	case wire.Wrong:
		why = x.whyWrong(ctx, person.Account)
	case wire.Accepted:
		why = "the State names a sign-in that no gateway has begun"
	}
	if proof.SignIn != "" && (v.Outcome == wire.Wrong || v.Outcome == wire.Spent || v.Outcome == wire.Expired) {
		// The sign-in and the code that was sent for it are still good.
		x.note("Access-Challenge", "why", why, "entry", v.Entry)
		return reply{code: layeh.CodeAccessChallenge, prompt: "Wrong code. Try again", state: x.state(name, proof.SignIn)}
	}
	return x.reject(why, "entry", v.Entry)
}

// whyWrong tells a wrong proof from an account for which no proof is right. Only the log learns it.
func (x exchange) whyWrong(ctx context.Context, account string) string {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	found, err := x.cluster.GetAccount(ctx, account)
	p, _ := errors.AsType[*wire.Problem](err)
	switch {
	case err == nil && !found.SuspendedAt.IsZero():
		return "the account is suspended"
	case err == nil && len(found.Credentials) == 0:
		return "the account has no credential"
	case p == nil || !p.Named("not-found"):
		return wire.Wrong
	case strings.ContainsAny(account, `\@`):
		return "no such account; the name has a domain (see strip_domains)"
	case account != strings.ToLower(account):
		return "no such account; the name has capitals (see lower_case)"
	}
	return "no such account"
}

// state is what the gateway sends back with the code.
func (x exchange) state(name, signIn string) string {
	if x.checksPassword() {
		signIn = sealState(x.from, name, signIn)
	}
	return statePrefix + signIn
}

// refused is the reply after an error of the client. It is a rejection if the cluster decided, and none otherwise. If only this
// server's key is refused, the gateway's other server may still work.
func (x exchange) refused(err error) reply {
	if problem, _ := errors.AsType[*wire.Problem](err); client.IsRejection(err) {
		return x.reject(problem.Title)
	}
	return x.undecided(err)
}

func (x exchange) undecided(err error) reply {
	if problem, is := errors.AsType[*wire.Problem](err); is && problem.Status == http.StatusForbidden {
		return x.drop(noKey, err)
	}
	return x.drop(noCluster, err)
}

func (x exchange) drop(why string, cause error) reply {
	x.drops.add(x.gateway, why, cause)
	return reply{}
}

func (x exchange) reject(why string, more ...any) reply {
	x.note("Access-Reject", append([]any{"why", why}, more...)...)
	return reply{code: layeh.CodeAccessReject}
}

func (x exchange) note(answer string, fields ...any) {
	x.log.Info(answer, append(append([]any{"service", x.from.Service}, fields...), "gateway", x.gateway)...)
}
