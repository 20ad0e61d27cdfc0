package main

import (
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
)

// guide is a text that the demo writes at its start, and that the command of the same name prints.
type guide struct{ name, summary string }

var (
	tourGuide   = guide{"tour", "Print commands to paste: verify codes with curl, break nodes, and audit the log"}
	loginsGuide = guide{"logins", "Print the demo's addresses and passwords again"}
)

func (g guide) path(rack string) string { return filepath.Join(rack, demoDir, g.name+".txt") }

func (g guide) save(rack string, text []byte) error { return os.WriteFile(g.path(rack), text, 0o600) }

// removeGuides removes those of the last run, whose addresses may be wrong.
func removeGuides(rack string) error {
	return errors.Join(os.RemoveAll(tourGuide.path(rack)), os.RemoveAll(loginsGuide.path(rack)))
}

func (g guide) newCommand(rack *string) *cobra.Command {
	return &cobra.Command{
		Use:   g.name,
		Short: g.summary,
		Args:  cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := callControlSocket(c.Context(), *rack, http.MethodGet, "/status", &rackStatus{}); err != nil {
				return err
			}
			text, err := os.ReadFile(g.path(*rack))
			if errors.Is(err, fs.ErrNotExist) {
				return fmt.Errorf("the rack in %s has no demo; wait until it is ready, or start it with `make run`", *rack)
			}
			if err != nil {
				return err
			}
			_, err = c.OutOrStdout().Write(text)
			return err
		},
	}
}
