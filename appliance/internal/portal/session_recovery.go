package portal

import (
	"errors"
	"net/http"
	"time"

	"strongroom.internal/api/wire"
)

// runningRecovery is the template data about a recovery that waits, or is ready.
type runningRecovery struct {
	ID                 string
	StartedAt, ReadyAt time.Time
}

// findRunningRecovery returns nil if the account has none.
func findRunningRecovery(a *wire.Account) *runningRecovery {
	if a.Recovery == nil {
		return nil
	}
	return &runningRecovery{ID: a.Recovery.ID, StartedAt: a.Recovery.StartedAt, ReadyAt: a.Recovery.ReadyAt}
}

// recoveryStoppedPage is for a user who has stopped a recovery without its link, so it may have been a stranger's.
var recoveryStoppedPage = notePage("note.recovery-stopped")

// stopRecovery cancels a recovery for a user who has given their password. The next one then has to wait for the policy's
// pause. A recovery that is already stopped is no error, but one that was completed is.
func (p *people) stopRecovery(r *http.Request, account, id string) error {
	veto := wire.Decision{Decision: wire.Cancel, Vouched: "password"}
	_, err := p.Cluster.DecideRecovery(r.Context(), account, id, veto)
	if isUnknownToCluster(err) {
		err = p.Cluster.WithdrawRecovery(r.Context(), account, id)
	}
	if err != nil && wire.ProblemName(err) != "ended" {
		return err
	}

	recovery, err := p.Cluster.GetRecovery(r.Context(), account, id)
	if err != nil {
		return err
	}
	if recovery.State != wire.RecoveryCancelled && recovery.State != wire.RecoveryWithdrawn {
		return errRecoveryNotStopped
	}
	p.Log.Info("recovery stopped", "account", p.findLogin(r.Context(), account), "address", clientAddress(r))
	return nil
}

var errRecoveryNotStopped = errors.New("the recovery was completed, or has expired")

// requireRecoveryStopped is stopRecovery for a page. Unless ok, it has answered.
func (p *people) requireRecoveryStopped(w http.ResponseWriter, r *http.Request, account, id string) (ok bool) {
	err := p.stopRecovery(r, account, id)
	switch {
	case errors.Is(err, errRecoveryNotStopped), wire.ProblemName(err) == "not-found":
		p.showMessage(w, r, http.StatusConflict, recoveryWasOverPage)
	case err != nil:
		p.showCallError(w, r, "stopping a recovery", err)
	}
	return err == nil
}

var recoveryWasOverPage = notePage("note.recovery-over")
