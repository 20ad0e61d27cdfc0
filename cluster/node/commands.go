package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
)

// Role is what a client may do.
type Role uint8

// Roles. A front-end and the help desk belong to one tenant; operators and auditors to the cluster.
const (
	InvalidRole Role = iota
	Frontend         // Verifier and Enroller in one
	Verifier         // asks whether somebody is the owner of an account
	Enroller         // changes what an account trusts
	Helpdesk         // reads and suspends accounts, and carries the proposals of officers
	Operator
	Auditor
	Peer    // another node of the cluster
	Officer // of managed tenants, with an SSH key that their policies list
	Monitor // reads the cluster's status, and nothing else
)

var roleNames = [...]string{
	"invalid", "frontend", "verifier", "enroller", "helpdesk", "operator", "auditor", "node", "officer", "monitor",
}

func (r Role) String() string {
	if int(r) >= len(roleNames) {
		return roleNames[0]
	}
	return roleNames[r]
}

// ParseRole is the reverse of String; an unknown name is InvalidRole.
func ParseRole(s string) Role {
	return Role(max(slices.Index(roleNames[:], s), 0))
}

// Caller is the client that makes a request: see Identify.
type Caller struct {
	Identity string // the whole SPIFFE ID
	Role     Role
	Tenant   string              // empty for operators and auditors
	Claims   account.Claims      // of one request
	Rules    *account.RuleChoice // of one request

	// These are of one request too: see account.Command.
	StepUpSignature string
	HasStepUpSecret bool
	Permit          *account.Permit
	ProofMAC        string
}

// Command starts a command about one of the caller's accounts: all but its kind is filled in. Requests with the same
// caller and idempotency key have the same answer; an empty key is none.
func (n *Node) Command(c Caller, idempotencyKey, name string) (*account.Command, error) {
	if err := cmp.Or(n.checkNoFork(), n.OnTime()); err != nil {
		return nil, err
	}
	return n.newCommand(c, idempotencyKey, name)
}

// newCommand is Command without the checks, for callers that have made them.
func (n *Node) newCommand(c Caller, idempotencyKey, name string) (*account.Command, error) {
	salt, err := n.Draw(16)
	if err != nil {
		return nil, err
	}
	return &account.Command{
		Time:   n.Time(),
		Tenant: c.Tenant, Account: name, Actor: c.Identity, Claims: c.Claims, Rules: c.Rules, StepUpSignature: []byte(c.StepUpSignature),
		HasStepUpSecret: c.HasStepUpSecret, Permit: c.Permit, ProofMAC: []byte(c.ProofMAC),
		Request: audit.RequestID(c.Identity, idempotencyKey),
		Salt:    salt,
		Node:    n.NodeID, Module: n.Pool.Info().Serial,
	}, nil
}

// Propose commits a command about an account. It returns the decision when the log has its entry, and the position for
// AccountAt. A refusal is a result and no error: see Refusal. Errors are ErrUnavailable (nothing was done), ErrUnknown
// (it may have been done) and *InvalidError.
func (n *Node) Propose(ctx context.Context, cmd *account.Command) (account.Result, uint64, error) {
	if err := cmd.Validate(); err != nil {
		return account.Result{}, 0, &InvalidError{Field: "request", Reason: err.Error()}
	}
	return proposeAndDecode[account.Result](ctx, n, machine.EncodeAccount(cmd))
}

// Require is Propose, but repeated not-found refusals share one log entry. Like Propose, it returns a refusal as a result and
// not as an error. Use it only if the caller answers a refusal with an error, which names no entry. A client that asks for
// what doesn't exist, again and again, could fill the log. So from its second time on, within ten minutes, its requests
// are counted and have one entry together. Commands that use a key or change anything have their own as always.
func (n *Node) Require(ctx context.Context, cmd *account.Command) (account.Result, uint64, error) {
	if n.notFoundRefusals.hasRecentEntry(cmd.Actor, n.Now()) {
		operation, err := n.operationIfTargetMissing(ctx, cmd)
		if err != nil {
			return account.Result{}, 0, err
		}
		if operation != "" {
			n.notFoundRefusals.countRefusal(cmd.Actor, operation, account.NotFound)
			return account.Result{Outcome: account.NotFound}, 0, nil
		}
	}
	result, position, err := n.Propose(ctx, cmd)
	if err == nil && result.Outcome == account.NotFound {
		n.notFoundRefusals.markLogged(cmd.Actor, n.Now())
	}
	return result, position, err
}

// operationIfTargetMissing returns the operation of a command that is about something that doesn't exist; empty if the command
// has to be proposed. It asks the other nodes only if this one, which may be behind, doesn't know the thing.
func (n *Node) operationIfTargetMissing(ctx context.Context, cmd *account.Command) (operation string, err error) {
	if cmd.Validate() != nil {
		return "", nil // Propose says what is wrong
	}
	decide := func(s machine.State) (string, error) {
		d, err := s.Decide(cmd)
		if err != nil || d.Result.Outcome != account.NotFound || d.Entry == nil || d.Entry.MACs > 0 || d.Entry.Key != "" {
			return "", err
		}
		return d.Entry.Operation, nil
	}
	if operation, err = View(n, decide); err != nil || operation == "" {
		return "", err
	}
	if err := n.Sync(ctx); err != nil {
		return "", err
	}
	return View(n, decide)
}

// Foresee says how a command would be decided now. Its outcome is Stale if only the module's part is missing. It asks
// the other nodes only if this one, which may be behind, would refuse it.
func (n *Node) Foresee(ctx context.Context, cmd *account.Command) (account.Outcome, error) {
	decide := func(s machine.State) (account.Outcome, error) {
		d, err := s.Decide(cmd)
		return d.Result.Outcome, err
	}
	outcome, err := decide(n.newestState())
	if err != nil || outcome == account.Stale {
		return outcome, err
	}
	if err := n.Sync(ctx); err != nil {
		return outcome, err
	}
	return View(n, decide)
}

// Commit is Require for callers that need the account, too. It also reads the account as it is then; nil when it was
// deleted.
func (n *Node) Commit(ctx context.Context, cmd *account.Command) (*account.State, account.Result, error) {
	result, position, err := n.Require(ctx, cmd)
	if err == nil {
		err = Refusal(result.Outcome)
	}
	if err != nil {
		return nil, result, err
	}
	state, err := n.AccountAt(ctx, position, cmd.Tenant, cmd.Account)
	return state, result, err
}

// maxEvaluations bounds how often an attempt is computed again because the account has changed meanwhile.
const maxEvaluations = 5

// maxEvaluationAge is how old an attempt's time may be when it is proposed, in milliseconds. A slow TPM can compare for
// longer than the leader accepts a command's time. Then a wrong code would cost nothing, and a right one would never work.
// A later time is safe, because the core computes the windows and the expiries again from it.
const maxEvaluationAge account.Time = 4_000

// Attempt judges one attempt to prove something, which is charged to the account. It calls evaluate with the account
// (nil: there is none) and the command, to which evaluate adds its kind and what the module computed. If the account
// changed meanwhile, it calls evaluate again. Attempts on one account wait for each other, so N guesses at once are N
// guesses.
//
// evaluate must not ask the module when the attempt is Settled, and must take as long for an account that doesn't exist
// as for one that does. Results and errors are those of Propose.
func (n *Node) Attempt(
	ctx context.Context, c Caller, idempotencyKey, name string,
	evaluate func(*account.State, *account.Command) error,
) (result account.Result, position uint64, err error) {
	if err := n.Usable(); err != nil {
		return result, 0, err
	}
	leave, err := n.gate.awaitTurn(ctx, c.Tenant, name)
	if err != nil {
		return result, 0, err
	}
	defer leave()
	// A node that is cut off from its leader would compare codes in vain, with old counters. Its module counts each of them.
	if !n.Members.HearsLeader() {
		if err := n.Sync(ctx); err != nil {
			return result, 0, err
		}
	}
	cmd, err := n.newCommand(c, idempotencyKey, name)
	if err != nil {
		return result, 0, err
	}
	for range maxEvaluations {
		if err := n.Engine.WaitApplied(ctx, position); err != nil {
			return result, 0, translateEngineError(err)
		}
		// The key is read first, so that the account has all that was remembered under earlier keys.
		if cmd.FingerprintKey, err = n.newestState().FingerprintKey(); err != nil {
			return result, 0, err
		}
		state, err := n.Account(c.Tenant, name)
		if err != nil {
			return result, 0, err
		}
		cmd.Time, cmd.Throttled = n.Time(), 0
		if err := evaluate(state, cmd); err != nil {
			return result, 0, err
		}
		cmd.Time = max(cmd.Time, n.Time()-maxEvaluationAge)
		result, position, err = n.Propose(ctx, cmd)
		if err != nil {
			return result, 0, err
		}
		if result.Outcome != account.Stale {
			if err := n.sealClearPhoneNumbers(ctx, c.Tenant, name, state); err != nil {
				n.Log.Warn("phone numbers of an earlier release are still in clear", "error", err)
			}
			return result, position, nil
		}
	}
	return result, 0, Refusal(account.Stale)
}

// Settled reports whether the module need not be asked: the account is locked, or the request was answered before.
func Settled(state *account.State, cmd *account.Command) bool {
	if state.Answered(cmd.Request, cmd.Time) {
		return true
	}
	_, locked := state.LockedAt(cmd.Time)
	return locked
}

// AttemptMACs is how many MACs were computed for this attempt in earlier calls of evaluate. The log counts them too.
func AttemptMACs(cmd *account.Command) uint32 {
	switch {
	case cmd.Verify != nil:
		return cmd.Verify.MACs
	case cmd.Resync != nil:
		return cmd.Resync.MACs
	case cmd.Enter != nil:
		return cmd.Enter.MACs
	case cmd.VerifyPhone != nil:
		return cmd.VerifyPhone.MACs
	case cmd.VerifyTwoStep != nil:
		return cmd.VerifyTwoStep.MACs
	}
	return 0
}

// ProposeCluster commits a command about the cluster, its tenants or its log. The caller sets the actor and the kind.
// Results and errors are those of Propose.
func (n *Node) ProposeCluster(ctx context.Context, cmd machine.Command) (machine.Result, uint64, error) {
	encoded, err := n.encodeClusterCommand(cmd)
	if err != nil {
		return machine.Result{}, 0, err
	}
	return proposeAndDecode[machine.Result](ctx, n, encoded)
}

// encodeClusterCommand adds this node's time, id and module to a command. It fails while the node's clock is off.
func (n *Node) encodeClusterCommand(cmd machine.Command) ([]byte, error) {
	if err := n.OnTime(); err != nil {
		return nil, err
	}

	cmd.Time, cmd.Node, cmd.Module, cmd.Strict = n.Time(), n.NodeID, n.Pool.Info().Serial, true
	return cmd.Encode(), nil
}

// CommitCluster is ProposeCluster for commands whose refusal is an error. It returns the index of the log's entry.
func (n *Node) CommitCluster(ctx context.Context, cmd machine.Command) (int64, error) {
	result, _, err := n.ProposeCluster(ctx, cmd)
	if err != nil {
		return 0, err
	}
	return result.Entry, Refusal(result.Outcome)
}

// proposeEncoded commits a command. All commands of a node go through here, but for raising the feature level
// and signing a checkpoint. So no other is decided by the rules of a level below the floor.
func (n *Node) proposeEncoded(ctx context.Context, command []byte) (engine.Result, error) {
	if err := n.CheckFloor(); err != nil {
		return engine.Result{}, err
	}

	committed, err := n.Engine.Propose(ctx, command)
	return committed, translateEngineError(err)
}

// proposeAndDecode commits a command and returns its result and its position.
func proposeAndDecode[T any](ctx context.Context, n *Node, command []byte) (result T, position uint64, err error) {
	committed, err := n.proposeEncoded(ctx, command)
	if err != nil {
		return result, 0, err
	}
	if err := machine.Decode(committed.Data, &result); err != nil {
		return result, 0, fmt.Errorf("decoding the result of a replicated command: %w", err)
	}
	return result, committed.Position, nil
}
