package safe

import (
	"io"
	"strings"

	"strongroom.internal/appliance/internal/node/module"
)

// subprocessMessages is the standard error of a subprocess. It shows the progress of a wait for the safe at once, and
// keeps all other lines to explain a failure.
type subprocessMessages struct {
	progress   io.Writer
	kept       strings.Builder
	unfinished string // the last line, until its end arrives
}

func (m *subprocessMessages) Write(text []byte) (int, error) {
	lines := strings.SplitAfter(m.unfinished+string(text), "\n")
	m.unfinished = lines[len(lines)-1]

	for _, line := range lines[:len(lines)-1] {
		if strings.HasPrefix(line, module.ProgressPrefix) {
			_, _ = io.WriteString(m.progress, line) // a closed terminal must not end the subprocess
		} else {
			m.kept.WriteString(line)
		}
	}
	return len(text), nil
}

func (m *subprocessMessages) String() string { return m.kept.String() + m.unfinished }

// subprocessError is the failure of a subprocess, in that process's own words.
type subprocessError struct {
	message string
	cause   error // from exit.FromChild
}

func (e *subprocessError) Error() string { return e.message }

func (e *subprocessError) Unwrap() error { return e.cause }
