package term

import "golang.org/x/sys/windows"

// Windows' classic console prints escape sequences, such as the colours of a QR code, unless it is asked to follow them.
func init() {
	var mode uint32
	if windows.GetConsoleMode(windows.Stderr, &mode) == nil {
		_ = windows.SetConsoleMode(windows.Stderr, mode|windows.ENABLE_VIRTUAL_TERMINAL_PROCESSING) // only the looks depend on it
	}
}
