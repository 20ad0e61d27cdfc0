package platform

import (
	"os"
	"path/filepath"
	"runtime"
)

// IsLinux says whether nodes, safes and connectors can run here.
const IsLinux = runtime.GOOS == "linux"

// HasDesktop reports whether a browser can show a window.
func HasDesktop() bool {
	if IsLinux {
		return os.Getenv("DISPLAY")+os.Getenv("WAYLAND_DISPLAY") != ""
	}
	return os.Getenv("SSH_CONNECTION") == ""
}

// ConfigDir returns the folder of this user's settings. It is ~/.config on each system, as the help and the manual say.
func ConfigDir() (string, error) {
	if IsLinux {
		return os.UserConfigDir()
	}
	home, err := os.UserHomeDir()
	return filepath.Join(home, ".config"), err
}
