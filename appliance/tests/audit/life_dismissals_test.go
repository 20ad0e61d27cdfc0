//go:build e2e && interop

package audit

import (
	"context"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// verifyExportsOfDismissals gives the last release's verifier a dismissal of warnings, and both refusals that only it has.
func verifyExportsOfDismissals(t *testing.T) {
	rig.RunAt(t, lifeBegins, func() {
		l := startLife(t, 0)
		w := l.pickWorker()
		l.wait(time.Minute)
		l.GuessCodesAtPortal(w.login, rig.Password)

		stepUp := func(proof wire.Verification) context.Context {
			begun, err := l.Frontend.BeginSignIn(t.Context(), w.login, wire.NewSignIn{Purpose: wire.PurposeChange})
			rig.Check(t, err)
			proof.SignIn = begun.ID
			_, err = l.Frontend.Verify(t.Context(), w.login, proof)
			rig.Check(t, err)
			return client.WithStepUp(t.Context(), begun.ID)
		}
		dismiss := func(ctx context.Context, version string) {
			_, err := l.Frontend.DismissWarnings(ctx, w.login, wire.WarningDismissal{WarningsVersion: version})
			t.Logf("the dismissal's error: %v", err) // the export shows the outcome
		}

		withOlder := stepUp(wire.Verification{Code: wire.NewSecret(w.app.NextCode())})
		added, err := l.Frontend.AddCredential(withOlder, w.login, wire.NewCredential{BackupCodes: true})
		rig.Check(t, err)
		code := strings.Fields(added.Issued.BackupCodes.Reveal())[0]
		withNewer := stepUp(wire.Verification{BackupCode: wire.NewSecret(code)})

		version := l.ReadAccount(w.login).WarningsVersion
		dismiss(withNewer, version)
		dismiss(withOlder, "1-1")
		dismiss(withOlder, version)
		l.checkExportWith("dismiss-warnings", "factor-too-new", "warnings-changed", "proved with "+w.appID)
	})
}
