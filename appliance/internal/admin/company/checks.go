package company

import (
	"errors"

	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/cluster/node"
	"strongroom.internal/cluster/text"
)

func checkTenant(name string) error {
	if !node.ValidName(name) {
		return errors.New(node.NameRule)
	}
	return nil
}

// serverPattern matches no option of ssh, and nothing that a shell would interpret in the commands that apply prints.
var serverPattern = text.NewPattern(`^[A-Za-z0-9_][A-Za-z0-9_.@:/-]*$`)

func checkServer(name string) error {
	if !serverPattern.MatchString(name) {
		return errors.New("must be local, or a destination of ssh, such as root@2fa.acme.example")
	}
	return nil
}

func checkDN(text string) error {
	_, err := directory.NormalDN(text)
	return err
}
