package cli

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/crypto/ssh"

	"strongroom.internal/api/client"
	"strongroom.internal/appliance/internal/admin/provision"
	"strongroom.internal/appliance/internal/base/platform"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/internal/node/module"
	"strongroom.internal/appliance/internal/node/pairing"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
)

func newOperatorKeyCommand(o *connection) *cobra.Command {
	var flags keyFlags
	c := &cobra.Command{
		Use:   "key NAME",
		Short: "Create your operator key, and print its code",
		Long: `Generates an SSH key in ~/.config/strongroom/NAME, unless there is one. The code contains your name and the public key, and no
secret. Give it to the operator who runs strongroom cluster create or operators change.

If you have lost your key or its passphrase, add --new. The old files stay, with .former at the end of their names.`,
		Example: "  strongroom operators key alice\n  strongroom operators key alice --new",
		RunE: func(c *cobra.Command, args []string) error {
			key, err := o.provideOperatorKey(c, args[0], flags)
			if err != nil {
				return err
			}
			o.Say("this is the code of %s:", args[0])
			return printCode(o.Terminal, pairing.OperatorCode{Name: args[0], Key: key.Marshal()}.Text())
		},
	}
	c.Flags().BoolVar(&flags.withoutPassphrase, "no-passphrase", false, "Store a new key without a passphrase")
	c.Flags().BoolVar(&flags.isNew, "new", false, "Generate a new key even if there is one")
	return c
}

// keyFlags are those of `operators key`.
type keyFlags struct{ withoutPassphrase, isNew bool }

// provideOperatorKey finds or generates an operator's key, and says which of the two it has done.
func (o *connection) provideOperatorKey(c *cobra.Command, name string, flags keyFlags) (key ssh.PublicKey, err error) {
	if !node.ValidName(name) {
		return nil, usageError(c, fmt.Errorf("the name %q %s", name, node.NameRule))
	}
	path, err := o.chooseClientConfigPath()
	if err != nil {
		return nil, err
	}
	profile := provision.Profile{Config: path, Credentials: cmp.Or(o.credentials, filepath.Join(filepath.Dir(path), name))}

	if !flags.isNew {
		key, err = findPublicKey(o.Terminal, profile)
	}
	origin := "an existing key"
	if err == nil && key == nil {
		origin = "a new key"
		key, err = makeOperatorKey(o.Terminal, profile, flags.withoutPassphrase)
	}
	if err != nil {
		return nil, err
	}
	if (machine.Operator{Key: key.Marshal()}).PublicKey() == "" {
		return nil, fmt.Errorf("the key in %s has the type %s, and nodes accept only Ed25519 and ECDSA P-256. "+
			"To get a new key, run `strongroom operators key %s --new`", profile.Credentials, key.Type(), name)
	}

	if err := profile.CreateConfig(); err != nil {
		return nil, err
	}
	if file, err := o.readClientConfigFile(); err == nil && !isSameFolder(file.Credentials, profile.Credentials) {
		o.Warn(fmt.Sprintf("%s names other credentials. To use this key, add --credentials %s to your next command", path, profile.Credentials))
	}
	o.credentials = profile.Credentials
	o.Say("%s has %s, %s", name, origin, ssh.FingerprintSHA256(key))
	return key, nil
}

func isSameFolder(a, b string) bool {
	first, errFirst := os.Stat(a)
	second, errSecond := os.Stat(b)
	return errFirst == nil && errSecond == nil && os.SameFile(first, second)
}

// findPublicKey returns nil if the folder has no key. It refuses a public key whose private half is gone.
func findPublicKey(t *term.Terminal, profile provision.Profile) (ssh.PublicKey, error) {
	path := filepath.Join(profile.Credentials, operatorFile)
	public, err := readSSHPublicKey(path)
	if err != nil {
		return nil, err
	}
	if _, missing := os.Stat(path); public != nil && missing == nil {
		return public, nil
	}

	key, err := loadOperatorKey(t, profile.Credentials)
	if err != nil {
		return nil, fmt.Errorf("%w. If the key or its passphrase is lost, add --new", err)
	}
	if key == nil {
		return nil, nil
	}
	return key.PublicKey(), nil
}

func makeOperatorKey(t *term.Terminal, profile provision.Profile, withoutPassphrase bool) (ssh.PublicKey, error) {
	var passphrase *hsm.Secret
	if !withoutPassphrase {
		var err error
		if passphrase, err = t.NewPassphraseOr(term.OperatorPassphraseFile, "New passphrase of your key"); err != nil {
			return nil, err
		}
		defer passphrase.Destroy()
	}
	if err := profile.MakeKey(passphrase); err != nil {
		return nil, fmt.Errorf("writing the operator's key: %w", err)
	}
	return readSSHPublicKey(filepath.Join(profile.Credentials, operatorFile))
}

// chooseClientConfigPath returns the client's configuration, also if it doesn't exist yet.
func (o *connection) chooseClientConfigPath() (string, error) {
	if o.configPath != "" {
		return o.configPath, nil
	}
	dir, err := platform.ConfigDir()
	return filepath.Join(dir, "strongroom", "client.toml"), err
}

// newOperator opens the key of the person who runs the command. It needs no cluster.
func (o *connection) newOperator(wait time.Duration) (*provision.Operator, error) {
	if err := module.Harden(); err != nil {
		o.Say("this process could not be hardened: %v", err)
	}
	path, err := o.chooseClientConfigPath()
	if err != nil {
		return nil, err
	}
	if _, missing := os.Stat(path); o.credentials == "" && !errors.Is(missing, fs.ErrNotExist) {
		file, err := o.readClientConfigFile()
		if err != nil {
			return nil, err
		}
		o.credentials = file.Credentials
	}
	if o.operator == nil && o.credentials != "" {
		if o.operator, err = loadOperatorKey(o.Terminal, o.credentials); err != nil {
			return nil, err
		}
	}
	if o.operator == nil {
		return nil, term.WithExit(term.ExitUsage, errors.New("this command needs your key as an operator. `strongroom operators key NAME` "+
			"makes it, and --credentials names the folder of one that you have. Don't run the command with sudo"))
	}
	var session *tls.Certificate
	if o.session != nil { // a security key needs a touch for each
		session = &o.session.Certificates[0]
	} else if session, err = client.NewSession(o.operator); err != nil {
		return nil, err
	}
	return &provision.Operator{
		Terminal: o.Terminal, Key: o.operator, Session: session, Profile: provision.Profile{Config: path, Credentials: o.credentials}, Wait: wait,
		ShowCode: func(code pairing.ClusterCode) error { return printCode(o.Terminal, code.Text()) },
		ShowAttestation: func(n machine.ApproveNode) bool {
			hash := machine.JoinHash(n.Member, n.Transport)
			return o.printAttestation(hash[:], n.Boot)
		},
	}, nil
}

// listKnownNodes returns the nodes of the flags or the client's configuration; none if neither has usable ones.
func (o *connection) listKnownNodes() []string {
	nodes := o.nodes
	if len(nodes) == 0 {
		file, _ := o.readClientConfigFile()
		nodes = file.Nodes
	}
	nodes, _ = connect.NodeAddresses(nodes)
	return nodes
}
