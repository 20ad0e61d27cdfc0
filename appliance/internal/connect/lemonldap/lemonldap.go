// Package lemonldap is the "REST second factor" of LemonLDAP::NG, a portal for SAML, OpenID Connect and CAS.
//
// The portal checks the password. Then it posts {"user": …} to /begin, and asks the person for a code. It posts
// {"user": …, "code": …} to /verify, and lets the person in if the answer is {"result": true}.
//
// The portal keeps nothing for us between the two calls, and they may come from two machines. So /verify looks the sign-in
// up in the account.
package lemonldap

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/client"
	"strongroom.internal/api/typed"
	"strongroom.internal/api/wire"
)

// Handler answers a portal. All fields but Directory and Access are required.
type Handler struct {
	Cluster *client.Client
	Secret  wire.Secret  // the portal sends it as its password (RFC 7617)
	Service string       // trusted devices show it to their owner
	Log     hclog.Logger // never gets a code, and no name but the login that the directory gives

	Directory Directory // nil: the user's name is that of the account
	Access    Access    // nil: no access rules are applied
}

// Access applies a tenant's access rules.
type Access interface {
	// Admit returns the context with which the cluster enforces them, or the reason why no code gets the person in.
	// After an error, nothing is decided.
	Admit(ctx context.Context, person Person, address string) (_ context.Context, refusal string, _ error)
}

// Directory finds the person of a name. An error means that it couldn't be asked.
type Directory interface {
	Find(ctx context.Context, name string) (Person, error)
}

// Person is the answer of a Directory. Without an account, it is a refusal.
type Person struct {
	Account string
	Login   string // for the log; empty if the name is unknown
	Refused string // the reason of a refusal, for the log
	Entry   any    // whatever else the Directory has found, for Access

	IsListed bool // a directory has found the person, so Account is theirs even if it was renamed
}

type request struct {
	User    string      `json:"user"`
	Code    wire.Secret `json:"code"`
	Address string      `json:"address"`

	isListed bool // see Person
}

const maxRequest = 4 << 10

func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_, password, _ := r.BasicAuth()
	if subtle.ConstantTimeCompare([]byte(password), []byte(h.Secret.Reveal())) != 1 {
		http.Error(w, "the password in the URL must be the secret of the connector", http.StatusForbidden)
		return
	}
	routes := map[string]func(context.Context, request) (bool, error){"POST /begin": h.beginSignIn, "POST /verify": h.verifyCode}
	decide := routes[r.Method+" "+r.URL.Path]
	var q request
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxRequest))
	if _, isTooLarge := errors.AsType[*http.MaxBytesError](err); isTooLarge {
		why := fmt.Sprintf("the request is larger than %d bytes", maxRequest)
		h.Log.Info("refused", "why", why)
		http.Error(w, why, http.StatusBadRequest)
		return
	}
	if decide == nil || err != nil || wire.Unmarshal(body, &q) != nil || q.User == "" {
		http.Error(w, `post {"user": …} to /begin, or {"user": …, "code": …} to /verify`, http.StatusBadRequest)
		return
	}
	result, err := h.decideForPerson(r.Context(), q, decide)
	if client.IsRejection(err) {
		h.Log.Info("refused", "why", err)
	} else if err != nil { // the portal must not say that the code was wrong
		h.Log.Error("the cluster could not be asked, or refuses this connector, or the directory could not be asked",
			"error", err)
		http.Error(w, "the directory or the cluster could not be asked; the connector's log says which",
			http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprintf(w, `{"result":%t}`, result)
}

// decideForPerson replaces the user by their account first, unless the directory or a rule refuses them.
func (h *Handler) decideForPerson(ctx context.Context, q request, decide func(context.Context, request) (bool, error)) (bool, error) {
	var err error
	person := Person{Account: q.User}
	if h.Directory != nil {
		if person, err = h.Directory.Find(ctx, q.User); err != nil {
			return false, fmt.Errorf("finding the person in the directory: %w", err)
		}
	}
	if h.Access != nil && person.Account != "" {
		if ctx, person.Refused, err = h.Access.Admit(ctx, person, q.Address); err != nil {
			return false, fmt.Errorf("applying the access rules: %w", err)
		}
	}

	if q.User = person.Account; q.User == "" || person.Refused != "" {
		h.Log.Info("refused", "why", person.Refused, "login", person.Login)
		return false, nil
	}
	q.isListed = person.IsListed
	return decide(ctx, q)
}

func (h *Handler) beginSignIn(ctx context.Context, q request) (bool, error) {
	who := client.Prompt{Account: q.User, Service: h.Service, Address: q.Address}
	signIn, err := h.Cluster.AskForCode(ctx, who)
	if err == nil && client.TakesNoCode(signIn) {
		h.Cluster.LogRefusal(ctx, who, wire.RefusalNoMethod)
		h.Log.Info("refused", "why", h.Cluster.ExplainNoCode(ctx, q.User))
		return false, nil
	}
	return err == nil, err
}

func (h *Handler) verifyCode(ctx context.Context, q request) (bool, error) {
	proof, ok := typed.ParseProof(q.Code.Reveal())
	if !ok { // it may be the password, so it doesn't leave the machine
		h.Log.Info("refused", "why", "the text is not a code")
		return false, nil
	}
	account, err := h.Cluster.GetAccount(ctx, q.User)
	if err != nil {
		return false, err
	}
	if proof.SignIn = pickOpenSignIn(account.SignIns, h.Service); proof.SignIn == "" {
		h.Log.Info("refused", "why", "no sign-in is open: the owner has denied it, or it is too old, or rest2fInitUrl isn't set")
		return false, nil
	}
	answer, err := h.Cluster.Verify(client.WithPasswordVerified(ctx), q.User, proof)
	if err != nil {
		return false, err
	}
	if answer.Renamed && !q.isListed {
		h.Log.Info("refused", "why", client.RenamedReason, "entry", answer.Entry)
		return false, nil
	}
	h.Log.Info("verified", "outcome", h.Cluster.ExplainOutcome(ctx, q.User, answer.Outcome), "entry", answer.Entry)
	return answer.Outcome == wire.Accepted, nil
}

// pickOpenSignIn chooses the sign-in that a code is for: the newest one of the service. One that the owner has allowed comes first,
// so that somebody with the password can't push it aside.
func pickOpenSignIn(oldestFirst []wire.SignIn, service string) (id string) {
	allowed := false
	for _, x := range oldestFirst {
		ours := x.Purpose == wire.PurposeLegacy && x.Device != nil && x.Device.Name == service
		if ours && (x.State == wire.SignInAllowed || x.State == wire.SignInOpen && !allowed) {
			id, allowed = x.ID, x.State == wire.SignInAllowed
		}
	}
	return id
}
