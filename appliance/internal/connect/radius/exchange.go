package radius

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/netip"
	"strings"

	layeh "layeh.com/radius"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

// exchange is the work on one request.
type exchange struct {
	*Server
	from    Client
	gateway netip.Addr
	login   string // once the directory has found the person
	id      requestID
	groups  layeh.Attributes // of the person, once the directory has named them

	isRetransmitted bool           // after a transmission without an answer
	passwordCheck   *passwordCheck // shared by all copies
	isPasswordRight bool
	ruleAdvice      string // for a person whom a rule refuses
}

const (
	reasonNoCluster   = "the cluster could not be asked"
	reasonOverloaded  = "the cluster's TPMs are overloaded"
	reasonKeyRefused  = "the cluster refuses this server"
	reasonNoDirectory = "the directory could not be asked"
)

// decideRequest has the directory and the cluster decide a request. Without a decision there is no reply. Each call to the cluster has
// an Idempotency-Key that follows from the request. So a repeated request charges no second attempt, also after this server was
// started again.
func (x exchange) decideRequest(ctx context.Context, request *layeh.Packet) reply {
	if request.Code == layeh.CodeStatusServer {
		return x.answerStatusServer(ctx)
	}
	a, err := parseAttempt(request, x.from)
	if err != nil {
		return x.rejectBeforeLookUp(a, err.Error())
	}
	isSigned := x.hasDirectoryPasswordCheck() || strings.Contains(a.signIn, ":")
	if a.signIn != "" && isSigned && !a.openState(x.from) {
		return x.rejectBeforeLookUp(a, "the State doesn't show that this name's password was right")
	}
	x.passwordCheck = &passwordCheck{}
	return x.decideByPresentRules(client.WithAddress(ctx, a.address), a)
}

func (x exchange) decideAttempt(ctx context.Context, a attempt) reply {
	r := a.parseInput(x.from, x.hasDirectoryPasswordCheck())
	waiver, person, err := x.findWaiver(ctx, a)
	if err != nil {
		return x.dropForLookUpError(err)
	}

	isSplit := r.form == PasswordAndCode && x.hasDirectoryPasswordCheck()
	if waiver != nil && !(isSplit && x.endsWithFirstCode(ctx, a, r, person)) {
		whole := parsedInput{waiver: waiver}
		if x.hasDirectoryPasswordCheck() {
			whole.password = a.typed
		}
		answer := x.decideInput(ctx, a, whole)
		mayHaveFirstCode := r.form != "" && r.form != Challenge && answer.prompt == "" // with advice, all of it was the password
		if answer.code != layeh.CodeAccessReject || !mayHaveFirstCode || isSplit || answer.refusesPerson {
			return answer
		}
	}
	if r.form == "" {
		rejection := x.rejectBeforeLookUp(a, "the password has a form that the gateway doesn't accept")
		rejection.dependsOnRules = x.mayMissWaiver()
		return rejection
	}
	return x.decideInput(ctx, a, r)
}

func (x exchange) decideInput(ctx context.Context, a attempt, r parsedInput) reply {
	person, err := x.lookUpPerson(ctx, a, r)
	if err != nil {
		return x.dropForLookUpError(err)
	}
	if x.login = person.Login; person.Account == "" {
		if silence := x.hideRefusalInOutage(); silence != nil {
			return *silence
		}
		rejection := x.rejectRequest(cmp.Or(person.Refused, "the directory refuses"))
		rejection.prompt, rejection.dependsOnRules = person.Advice, x.mayMissWaiver()
		return rejection
	}
	if !person.Exact {
		person.Account = x.from.FoldCase(person.Account)
	}
	x.isPasswordRight = x.hasDirectoryPasswordCheck() && (!r.password.IsZero() || a.signIn != "")
	ctx, refusal := x.admitPerson(ctx, a, &person)
	if refusal != nil {
		return *refusal
	}
	if x.groups, err = x.from.GroupList.encode(person.Memberships); err != nil { // before a code is spent
		if silence := x.hideRefusalInOutage(); silence != nil {
			return *silence
		}
		x.logRefusal(ctx, a, person.Account, wire.RefusalBrokenGroup)
		return x.rejectRequest(err.Error())
	}
	if r.waiver != nil {
		return x.waiveSignIn(ctx, person, r.waiver)
	}
	if r.form != Challenge {
		return x.verifyProof(ctx, a, person, r.proof)
	}
	if r.wantsText {
		return x.sendText(ctx, a, person.Account)
	}
	return x.beginSignIn(ctx, a, person.Account)
}

func (x exchange) beginSignIn(ctx context.Context, a attempt, account string) reply {
	who := client.Prompt{Account: account, Service: x.from.Service, Address: a.address}
	signIn, text, err := x.cluster.AskForCodeAndReport(x.id.withIdempotencyKey(ctx, "begin"), who)
	if err != nil {
		return x.replyToClusterError(err)
	}
	if client.TakesNoCode(signIn) {
		x.logRefusal(ctx, a, account, wire.RefusalNoMethod)
		return x.rejectByRule(x.cluster.ExplainNoCode(ctx, account), "entry", signIn.Entry)
	}
	x.logAnswer("Access-Challenge", "entry", signIn.Entry)
	prompt := x.composeChallenge(ctx, account, signIn, text)
	return reply{code: layeh.CodeAccessChallenge, prompt: prompt, state: x.encodeState(a, signIn.ID)}
}

// sendText asks again for the code of the same sign-in.
func (x exchange) sendText(ctx context.Context, a attempt, account string) reply {
	prompt, err := x.cluster.SendTextOnRequest(x.id.withIdempotencyKey(ctx, "text"), account, a.signIn)
	if errors.Is(err, client.ErrSignInOver) {
		return x.rejectRequest(wire.Ended)
	}
	if err != nil {
		return x.replyToClusterError(err)
	}
	x.logAnswer("Access-Challenge", "why", "the person asks for a text message")
	return reply{code: layeh.CodeAccessChallenge, prompt: prompt, state: x.encodeState(a, a.signIn)}
}

func (x exchange) hasDirectoryPasswordCheck() bool {
	return x.directory != nil && !x.from.ChecksPassword
}

func (x exchange) answerStatusServer(ctx context.Context) reply {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	// A busy TPM is no reason for a gateway to give up this server: its other one has the same nodes.
	if err := x.cluster.CanVerify(ctx); err != nil && !errors.Is(err, client.ErrOverloaded) {
		return x.dropForClusterError(err)
	}
	if x.directory != nil {
		if err := x.directory.Ready(ctx); err != nil {
			return x.dropRequest(reasonNoDirectory, err)
		}
	}
	return reply{code: layeh.CodeAccessAccept}
}

// lookUpPerson asks the directory about a name, and about the input's password if it has one.
func (x exchange) lookUpPerson(ctx context.Context, a attempt, r parsedInput) (Person, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	people, name := x.directory, a.name
	if withDomains, is := people.(DomainDirectory); is {
		people, name = withDomains.WithStripDomains(x.from.StripDomains), a.wholeName
	}
	switch {
	case people == nil:
		return Person{Account: name}, nil
	case r.password.IsZero():
		return people.Find(ctx, name)
	}

	check := func() (Person, error) { return people.Authenticate(ctx, name, r.password) }
	return x.passwordCheck.authenticatePerson(r.password, func() (Person, error) {
		if r.proof.Code.IsZero() { // no digits were cut off the text
			return check()
		}
		return x.refusedTexts.checkUnlessRepeated(a, r.password, check)
	})
}

func (x exchange) verifyProof(ctx context.Context, a attempt, person Person, proof wire.Verification) reply {
	asking := client.WithService(x.id.withIdempotencyKey(ctx, "verify"), x.from.Service)
	if x.isPasswordRight {
		asking = client.WithPasswordVerified(asking)
	}
	v, err := x.cluster.Verify(asking, person.Account, proof)
	if err != nil {
		return x.replyToClusterError(err)
	}
	if v.Renamed && x.directory == nil {
		return x.rejectRequest(client.RenamedReason, "entry", v.Entry)
	}
	// Done: the code is right, and the gateway has checked the password before it.
	if client.AnswersPrompt(v) || v.Outcome == wire.Done && !proof.PasswordAndCode.IsZero() {
		x.logAnswer("Access-Accept", "entry", v.Entry)
		return reply{code: layeh.CodeAccessAccept, attributes: x.from.attributesForGroups(person.Groups), groups: x.groups}
	}
	why := x.cluster.ExplainOutcome(ctx, person.Account, v.Outcome)
	if v.Outcome == wire.Accepted {
		why = "the State names a sign-in that no gateway has begun"
	}
	if proof.SignIn != "" && (v.Outcome == wire.Wrong || v.Outcome == wire.Spent || v.Outcome == wire.Expired) {
		// The sign-in and the code that was sent for it are still good.
		x.logAnswer("Access-Challenge", "why", why, "entry", v.Entry)
		return reply{code: layeh.CodeAccessChallenge, prompt: "Wrong code. Try again", state: x.encodeState(a, proof.SignIn)}
	}
	return x.rejectRequest(why, "entry", v.Entry)
}

// encodeState returns the State attribute, which the gateway sends back with the code.
func (x exchange) encodeState(a attempt, signIn string) string {
	if x.hasDirectoryPasswordCheck() || a.address != "" {
		signIn = signState(x.from, a, signIn)
	}
	return statePrefix + signIn
}

// replyToClusterError rejects the request if the cluster has decided, and drops it otherwise. If only this server's key is
// refused, the gateway's other server may still work.
func (x exchange) replyToClusterError(err error) reply {
	switch {
	case wire.ProblemName(err) == "rules-changed":
		return reply{dependsOnRules: true}
	case wire.ProblemName(err) == "refused-by-rule":
		return x.rejectByRule("an access rule refuses the method")
	}
	if problem, _ := errors.AsType[*wire.Problem](err); client.IsRejection(err) {
		return x.rejectRequest(problem.Title)
	}
	return x.dropForClusterError(err)
}

func (x exchange) dropForClusterError(err error) reply {
	if problem, is := errors.AsType[*wire.Problem](err); is && problem.Status == http.StatusForbidden {
		return x.dropRequest(reasonKeyRefused, err)
	}
	if errors.Is(err, client.ErrOverloaded) {
		silence := x.dropRequest(reasonOverloaded, err)
		silence.isOverloaded = !errors.Is(err, client.ErrUnknownOutcome)
		return silence
	}
	return x.dropRequest(reasonNoCluster, err)
}

// dropForLookUpError logs who has failed. To look a person up, the cluster may be asked as well as the directory: for
// the spelling of an account's name, or for a waiver.
func (x exchange) dropForLookUpError(err error) reply {
	_, isProblem := errors.AsType[*wire.Problem](err)
	if isProblem || errors.Is(err, client.ErrUnavailable) || errors.Is(err, client.ErrUnknownOutcome) {
		return x.dropForClusterError(err)
	}
	return x.dropRequest(reasonNoDirectory, err)
}

func (x exchange) dropRequest(why string, cause error) reply {
	x.drops.add(x.gateway, why, cause)
	return reply{}
}

func (x exchange) rejectRequest(why string, more ...any) reply {
	x.logAnswer("Access-Reject", append([]any{"why", why}, more...)...)
	return reply{code: layeh.CodeAccessReject}
}

// rejectBeforeLookUp rejects a request that the directory wasn't asked about. The log gets the login only if the directory
// knows it, because people type passwords into the field for the name. The answer doesn't wait for that look-up: its
// duration would show whether the name exists.
func (x exchange) rejectBeforeLookUp(a attempt, why string) reply {
	if x.directory == nil || a.wholeName == "" {
		return x.rejectRequest(why)
	}

	logWithLogin := func() {
		person, _ := x.lookUpPerson(context.Background(), a, parsedInput{}) // after an error, the line has no login
		x.login = person.Login
		x.logAnswer("Access-Reject", "why", why)
	}
	return reply{code: layeh.CodeAccessReject, afterSending: logWithLogin}
}

func (x exchange) logAnswer(answer string, fields ...any) {
	if x.login != "" {
		fields = append(fields, "login", x.login)
	}
	x.log.Info(answer, append(append([]any{"service", x.from.Service}, fields...), "gateway", x.gateway)...)
}
