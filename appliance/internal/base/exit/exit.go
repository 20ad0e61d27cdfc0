// Package exit has the ways in which a program ends: exit codes, the message, and advice about errors of this machine.
//
// It knows nothing of the API, so the program that holds the PIN can link it. Package term adds what commands need.
package exit

import "errors"

// Exit codes.
const (
	OK       = 0
	Failure  = 1
	Usage    = 2
	NoQuorum = 3 // cluster status and health: no quorum, or a node is not ready
	Refused  = 4 // the outcome is not accepted, done or sent; audit: the evidence is wrong
	Differs  = 5 // connect plan: apply would change something
	Problems = 6 // cluster status: a problem is critical or, with --strict, something needs attention
	// NotChecked says that a check has found no fault, but couldn't judge something that its caller has asked for.
	NotChecked = 7
	Fatal      = 70 // serve: the node must not continue (EX_SOFTWARE), as package engine ends it
	Config     = 78 // serve: starting it again can't help (EX_CONFIG); for RestartPreventExitStatus=
)

// codedError ends the program with a code of its own.
type codedError struct {
	code int
	err  error
}

func (e *codedError) Error() string { return e.err.Error() }

func (e *codedError) Unwrap() error { return e.err }

// With makes an error that ends the program with one of the exit codes.
func With(code int, err error) error { return &codedError{code: code, err: err} }

// Code is the code with which an error ends the program.
func Code(err error) int {
	if err == nil {
		return OK
	}
	if coded, is := errors.AsType[*codedError](err); is {
		return coded.code
	}
	return Failure
}

// HasCode reports whether With has made an error. Such an error gets no advice, because it says itself what to do.
func HasCode(err error) bool {
	_, is := errors.AsType[*codedError](err)
	return is
}
