package cli

import (
	"github.com/spf13/cobra"

	"strongroom.internal/api/wire"
)

// addPrintPermitFlag lets a command that checks a code print the permit of its answer.
func (o *connection) addPrintPermitFlag(c *cobra.Command) {
	c.Flags().BoolVar(&o.printsPermit, "print-permit", false,
		"Print the permit that a right code gives, alone on stdout, for --step-up")
}

// hidePermit removes an answer's permit unless it was asked for. It stands for a signed-in user, so it must not reach a
// script's log by default. The mark goes too, because only a front-end keeps one.
func (o *connection) hidePermit(answer any) {
	if o.printsPermit {
		return
	}

	switch answer := answer.(type) {
	case *wire.Answer:
		answer.Permit, answer.Mark = wire.Secret{}, ""
	case *wire.SignIn:
		answer.Permit, answer.Mark = wire.Secret{}, ""
	}
}
