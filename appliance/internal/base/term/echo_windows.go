package term

import (
	"fmt"
	"os"

	"golang.org/x/sys/windows"
)

// Windows' classic console prints escape sequences, such as the colours of a QR code, unless it is asked to follow them.
func init() {
	var mode uint32
	if windows.GetConsoleMode(windows.Stderr, &mode) == nil {
		_ = windows.SetConsoleMode(windows.Stderr, mode|windows.ENABLE_VIRTUAL_TERMINAL_PROCESSING) // only the looks depend on it
	}
}

func hideInput(f *os.File) (restore func(), err error) {
	console := windows.Handle(f.Fd())
	var before uint32
	if err = windows.GetConsoleMode(console, &before); err == nil {
		err = windows.SetConsoleMode(console, before&^windows.ENABLE_ECHO_INPUT|windows.ENABLE_LINE_INPUT|windows.ENABLE_PROCESSED_INPUT)
	}
	if err != nil {
		return nil, fmt.Errorf("hiding what is typed: %w", err)
	}
	return func() { _ = windows.SetConsoleMode(console, before) }, nil
}
