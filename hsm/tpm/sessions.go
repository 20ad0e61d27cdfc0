package tpm

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/google/go-tpm/tpm2"

	"strongroom.internal/hsm"
)

const sessionCure = "End that program, or run `tpm2_flushcontext --saved-session`"

// errSessionNotSaved means that Linux couldn't save a new session. A TPM saves none once its oldest saved session is
// a fixed number of saves old, which is only 255 on some chips. Codes need no session, so the TPM isn't gone.
var errSessionNotSaved = fmt.Errorf("%w: the TPM can't start a session, probably because another program has left "+
	"one idle. %s", hsm.ErrBusy, sessionCure)

// IsSessionRefused reports whether an error means that the sessions of other programs keep the TPM from starting one.
func IsSessionRefused(err error) bool {
	return errors.Is(err, errSessionNotSaved) || errors.Is(err, tpm2.TPMRCContextGap) ||
		errors.Is(err, tpm2.TPMRCSessionHandles) || errors.Is(err, tpm2.TPMRCSessionMemory)
}

// sessionWatch notices when the TPM refuses sessions, and when it starts them again.
type sessionWatch struct {
	wasRefused atomic.Bool // the last try to start one; link.Send sets it
	checkedAt  time.Time   // Backend.mu guards it
	warning    atomic.Pointer[string]
}

// checkSessionsIfDue sets or clears the warning about sessions. It starts one only after a refusal: each would use up
// one of the saves that an idle session of another program leaves.
func (b *Backend) checkSessionsIfDue() {
	watch := &b.sessions
	if watch.wasRefused.Load() && time.Since(watch.checkedAt) >= recheckEvery {
		watch.checkedAt = time.Now()
		_, end, err := tpm2.PolicySession(b.tpm, tpm2.TPMAlgSHA256, nonceSize)
		if err == nil {
			_ = end()
		} else if IsSessionRefused(err) {
			watch.warning.Store(new(b.tpm.describeIdleSessions()))
		}
	}

	if !watch.wasRefused.Load() {
		watch.warning.Store(nil)
	}
}

func (l link) describeIdleSessions() string {
	var handles []string
	saved, _ := l.listHandles(firstSavedSession) // the warning is of use without them
	for _, handle := range saved {
		handles = append(handles, fmt.Sprintf("%#x", uint32(handle)))
	}

	culprit, cure := "an idle session of another program ("+strings.Join(handles, ", ")+")", sessionCure
	if len(handles) == 0 {
		culprit, cure = "another program's use of sessions", "End that program, or run `tpm2_flushcontext --loaded-session`"
	}
	return fmt.Sprintf("enrolments and imports fail on this node, because %s keeps the TPM from starting sessions. "+
		"Codes still work. %s", culprit, cure)
}
