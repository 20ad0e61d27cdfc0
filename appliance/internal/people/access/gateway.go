package access

import (
	"slices"

	"strongroom.internal/api/wire"
)

// Gateway is a RADIUS gateway, as connectors that tell people about it know it.
type Gateway struct {
	Application
	Inputs []Input
}

// Input is what people type at a gateway. Each has a text in the files of the languages.
type Input string

// The inputs.
const (
	InputChallenge         Input = "challenge"
	InputPasswordAndCode   Input = "password-and-code"
	InputPasswordCommaCode Input = "password-comma-code" // the gateway expects longer codes than apps show
	InputCode              Input = "code"
	InputAppPassword       Input = "app-password"
)

// listEverydayMethods lists the methods with which an input works, apart from backup codes.
func (i Input) listEverydayMethods() []string {
	switch i {
	case InputChallenge:
		return []string{wire.MethodOTP, wire.MethodPhone}
	case InputAppPassword:
		return []string{wire.MethodAppPassword}
	}
	return []string{wire.MethodOTP}
}

// keepInputs returns the inputs that work with one of some methods.
func keepInputs(inputs []Input, methods []string) []Input {
	isOpen := func(method string) bool { return slices.Contains(methods, method) }
	return slices.DeleteFunc(slices.Clone(inputs), func(input Input) bool {
		return !slices.ContainsFunc(input.listEverydayMethods(), isOpen)
	})
}
