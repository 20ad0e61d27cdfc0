package main

import (
	"errors"
	"fmt"
	"io"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"strongroom.internal/appliance/internal/config"
)

// harden keeps this process's memory to itself: a PIN, and with a software token seeds as well, are in it. There are no
// core dumps, other processes of the same user can't attach, and files are made for the owner alone.
func harden() error {
	unix.Umask(0o077)
	var errs []error
	if err := unix.Setrlimit(unix.RLIMIT_CORE, &unix.Rlimit{}); err != nil {
		errs = append(errs, fmt.Errorf("turning core dumps off: %w", err))
	}
	if err := unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0); err != nil {
		errs = append(errs, fmt.Errorf("keeping debuggers out: %w", err))
	}
	return errors.Join(errs...)
}

// newLogger makes the node's own log. Secrets have types that refuse to be written; see hsm.Secret.
func newLogger(c *config.Config, w io.Writer) hclog.Logger {
	return hclog.New(&hclog.LoggerOptions{
		Name:       "strongroom",
		Level:      hclog.LevelFromString(c.Log.Level),
		Output:     w,
		JSONFormat: c.Log.Format == "json",
		TimeFn:     func() time.Time { return time.Now().UTC() },
	})
}

// commandLogger is for commands that end: they report their own progress, so the parts' running commentary is left out
// unless it was asked for.
func commandLogger(c *config.Config, w io.Writer) hclog.Logger {
	log := newLogger(c, w)
	if log.GetLevel() == hclog.Info {
		log.SetLevel(hclog.Error)
	}
	return log
}

// build says what this binary is.
type build struct {
	Version  string `json:"version"`
	Revision string `json:"revision,omitzero"`
	Modified bool   `json:"modified,omitzero"`
	Go       string `json:"go"`
	Platform string `json:"platform"`
}

func thisBuild() build {
	b := build{Version: version, Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return b
	}
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			b.Revision = s.Value
		case "vcs.modified":
			b.Modified = s.Value == "true"
		}
	}
	return b
}

func newVersion(t *terminal) *cobra.Command {
	return &cobra.Command{
		Use:     "version",
		Short:   "Show the version of this program",
		Example: "  strongroom version",
		RunE:    func(*cobra.Command, []string) error { return t.print(thisBuild()) },
	}
}
