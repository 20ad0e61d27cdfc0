package config

import (
	"errors"
	"fmt"
	"os"
)

// SoftwareTPM is a kind of module that only a safe can have: swtpm, which each command starts by itself. module.path is then the
// folder of its encrypted state.
const SoftwareTPM = "swtpm"

// LoadSafe reads the configuration of a safe, of which only the table module counts. That of a node is one too. Its files may be
// named relative to it, so that its folder can be moved.
//
// A SoftwareTPM comes back as a TPM with Config.SoftwareState set. The caller starts it, and sets Module.Path to its socket.
func LoadSafe(path string) (*Config, error) { return loadAndCheck(path, (*Config).validateSafe) }

// validateSafe first completes the paths.
func (c *Config) validateSafe() error {
	m := &c.Module
	m.ApprovalKey, m.PINFile = resolvePath(c.path, m.ApprovalKey), resolvePath(c.path, m.PINFile)
	if m.Kind == SoftwareTPM {
		m.Kind, m.Path = TPM, resolvePath(c.path, m.Path)
		c.SoftwareState = m.Path
	}
	var p problems
	m.validate(&p, c.credentials != "")
	return errors.Join(p...)
}

// checkSoftwareState refuses a folder without a state. Otherwise, swtpm would make a new one there, with any key.
func (c *Config) checkSoftwareState() error {
	files, err := os.ReadDir(c.SoftwareState)
	if err == nil && len(files) == 0 {
		err = fmt.Errorf("%s is empty", c.SoftwareState)
	}
	if err != nil {
		return fmt.Errorf("%w; a safe in software needs its whole folder", err)
	}
	return nil
}
