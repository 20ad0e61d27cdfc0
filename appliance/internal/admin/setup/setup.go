// Package setup is the installer's dialogue: it makes a node of a machine that has the Debian package.
package setup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"strongroom.internal/appliance/internal/admin/pinseal"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/platform"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/appliance/internal/node/bootstrap"
	"strongroom.internal/appliance/internal/node/daemon"
	"strongroom.internal/appliance/internal/node/datadir"
	"strongroom.internal/appliance/internal/node/module"
	"strongroom.internal/cluster/durable"
	"strongroom.internal/cluster/text"
	"strongroom.internal/hsm"
)

// Where the services of the package have their files.
const (
	nodeData      = "/var/lib/strongroom"
	moduleData    = "/var/lib/strongroom-module"
	modulePIN     = "/etc/strongroom/pin"
	approvalKey   = "/etc/strongroom/approval.pub"
	ownerPassword = "/etc/strongroom/owner-password"
	bucketKey     = "/etc/strongroom/s3-key"
	backupFolder  = "/var/backups/strongroom"
	moduleDropIn  = pinseal.ModuleDropIns + "/setup.conf"
)

// Options are what flags have given.
type Options struct {
	Lab    bool          // ask nothing, and create a cluster with tokens in software
	Backup config.Backup // To is empty if no flag has said it
	// OwnerPasswordFile has the password of the TPM's owner hierarchy. The node gets a copy.
	OwnerPasswordFile string

	// Pair has the node wait for an operator, and ask as little as possible. The fields after it are only for that.
	Pair      bool
	ID        string
	Address   string
	PairFlags []string // of `strongroom pair`
}

// installer makes a node of a machine that has the package. It writes files, and runs the commands that the manual has.
type installer struct {
	*term.Terminal
	Options
	ctx       context.Context
	moduleUID int
}

// Run sets up this machine as a node.
func Run(ctx context.Context, t *term.Terminal, o Options) error {
	if err := checkBackupFlags(o.Backup, term.IsTerminal(t.In)); err != nil {
		return term.WithExit(term.ExitUsage, err)
	}
	service, err := user.Lookup(config.ModuleUser)
	if _, booted := os.Stat("/run/systemd/system"); errors.Join(err, booted) != nil || os.Geteuid() != 0 {
		return errors.New("this command needs root, systemd, and the users of the package; " +
			"see \"Create a cluster by hand\" in manual-setup.md")
	}
	s := &installer{Terminal: t, Options: o, ctx: ctx}
	s.moduleUID, err = strconv.Atoi(service.Uid)
	if err = errors.Join(err, module.Harden()); err != nil {
		return err
	}
	if isNew := datadir.CheckUnused(nodeData) == nil; isNew && !pathExists(datadir.DefaultConfig) {
		if err := pinseal.CheckNoEarlierSeal(pinseal.ModuleDropIns); err != nil {
			return err
		}
	}
	if o.Lab {
		return s.setUpLab()
	}
	return s.setUpNode()
}

const nextSteps = `"Next steps" in install.md, which is in /usr/share/doc/strongroom/install`

func (s *installer) setUpNode() error {
	if pathExists(datadir.DefaultConfig) {
		s.Say("keeping %s; to answer its questions again, remove it", datadir.DefaultConfig)
		if s.Backup.To != "" || s.ID != "" || s.Address != "" {
			s.Say("--backup, --id and --address don't change that file: edit it instead")
		}
		if s.OwnerPasswordFile != "" {
			s.Say("--owner-password-file doesn't change that file: set module.owner_password_file in it instead")
		}
	} else if err := s.askAndWriteConfig(); err != nil {
		return err
	}
	cfg, err := config.Load(datadir.DefaultConfig)
	if err != nil {
		return err
	}
	_, err = datadir.ServingIdentity(cfg)
	switch isNew := errors.Is(err, datadir.ErrNoIdentity); {
	case isNew && s.Pair || bootstrap.IsPairing(cfg.Node.DataDir):
		err = s.pair()
	case isNew || pathExists(filepath.Join(cfg.Node.DataDir, datadir.FoundingFile)):
		err = s.createOrJoinCluster(cfg)
	}
	if errors.Is(err, errRestoreNext) {
		s.Say("%v", err)
		return nil
	}
	if err != nil {
		return err
	}
	if err := s.startServices(); err != nil {
		return err
	}
	if cfg.Backup.To == "" {
		s.Say("this node makes no backups. See \"Make backups\" in backup.md")
	}
	if s.Pair {
		s.Say("this machine is done. The operators go on with %s", nextSteps)
		return nil
	}
	s.Say("operators need the address %s, and the file %s.\nGo on with %s",
		cfg.APIAddress(), filepath.Join(cfg.Node.DataDir, datadir.AuthorityFile), nextSteps)
	return nil
}

func pathExists(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// newPackagedConfig returns the configuration of a node for the services of the Debian package.
func newPackagedConfig(id, host string, m config.Module) *config.Config {
	c := config.Defaults()
	c.Node.ID, c.Node.DataDir, c.Module = id, nodeData, m
	c.API.Listen, c.API.Advertise, c.API.MetricsListen = ":7300", net.JoinHostPort(host, "7300"), "127.0.0.1:7302"
	c.Cluster.Listen, c.Cluster.Advertise = ":7301", net.JoinHostPort(host, "7301")
	c.Module.Socket, c.Module.PINFile = config.ModuleSocket, modulePIN
	return &c
}

func (s *installer) askAndWriteConfig() error {
	if isBucket(s.Backup.To) && s.Backup.KeyFile == "" {
		if err := s.askForBucketKey(bucketKey); err != nil {
			return err
		}
		s.Backup.KeyFile = bucketKey
	}

	choose := s.askSettings
	if s.Pair {
		choose = s.chooseForPairing
	}
	cfg, pin, err := choose()
	if err != nil {
		return err
	}
	defer pin.Destroy()
	data, err := os.Stat(nodeData) // belongs to the node's user
	if err != nil {
		return err
	}
	if cfg.Backup, err = installBackupKey(s.Backup, bucketKey, int(platform.OwnerOf(data).UID)); err != nil {
		return err
	}
	if cfg.Backup.To != "" && !isBucket(cfg.Backup.To) {
		claimBackupFolder(cfg.Backup.To, platform.OwnerOf(data))
	}
	if s.OwnerPasswordFile != "" {
		if cfg.Module.OwnerPasswordFile, err = s.installOwnerPassword(); err != nil {
			return err
		}
	}
	return s.installConfigAndPIN(cfg, pin)
}

// installOwnerPassword copies the password to a file of the module's user, and returns its path.
func (s *installer) installOwnerPassword() (string, error) {
	password, err := config.ReadSecretText(s.OwnerPasswordFile)
	if err != nil {
		return "", fmt.Errorf("--owner-password-file: %w", err)
	}
	defer password.Destroy()

	if err := text.CheckUTF8(password.Reveal()); err != nil {
		return "", fmt.Errorf(`--owner-password-file: %s: %w, or write the password's bytes after "hex:"`, s.OwnerPasswordFile, err)
	}
	return ownerPassword, writeFileOwnedBy(s.moduleUID, 0o600, ownerPassword, password.Reveal())
}

const hostQuestion = "Host name or IP address at which nodes and clients reach it"

// askSettings asks for the configuration of a node that runs init, join or restore.
func (s *installer) askSettings() (*config.Config, *hsm.Secret, error) {
	if term.IsTerminal(s.In) {
		s.Say("this dialogue needs copied files, and the safe at the first node. `strongroom setup --pair` needs neither")
	}
	name, _ := os.Hostname()
	short, _, _ := strings.Cut(strings.ToLower(name), ".")
	id, err := s.askUntilValid("Id of this node", short, config.CheckID)
	if err != nil {
		return nil, nil, err
	}
	host, err := s.askUntilValid(hostQuestion, name, config.CheckHost)
	if err != nil {
		return nil, nil, err
	}
	if s.Backup.To == "" && term.IsTerminal(s.In) { // the answers of a script have no line for it
		if s.Backup, err = s.askBackupSettings(); err != nil {
			return nil, nil, err
		}
	}
	m, pin, err := s.askModuleAndPIN("this node", config.Module{})
	if err != nil {
		return nil, nil, err
	}
	if err := s.askWhetherNetworked(&m); err != nil {
		return nil, nil, err
	}
	if m.Kind == config.TPM { // the services can't read a home folder
		key, err := textfile.Read(m.ApprovalKey, textfile.Small)
		m.ApprovalKey = approvalKey
		if err = errors.Join(err, writeFileOwnedBy(0, 0o644, m.ApprovalKey, key)); err != nil {
			return nil, nil, err
		}
	}
	return newPackagedConfig(id, host, m), pin, nil
}

func (s *installer) askWhetherNetworked(m *config.Module) error {
	if m.Kind != config.PKCS11 || m.SoftHSM2Conf != "" {
		return nil
	}
	answer, err := s.Choose("Does the library reach the token over a network, or through a daemon", "yes", "no")
	m.Network = answer == "yes"
	return err
}

// installConfigAndPIN writes the files of the services. The configuration comes last, when the module has passed its test.
func (s *installer) installConfigAndPIN(cfg *config.Config, pin *hsm.Secret) error {
	if err := datadir.CheckUnused(nodeData); err != nil { // its PIN must not be replaced
		return fmt.Errorf("%w. To keep that node, restore its configuration file %s", err, datadir.DefaultConfig)
	}
	s.Say("testing the module")
	err := writePINAfterTrial(*cfg, s.moduleUID, pin.Reveal(), func(draft *config.Config) error {
		return s.runDraftCheck(draftCheck{command: "config", path: datadir.DefaultConfig, text: draft.Text()})
	})
	if err != nil {
		return err
	}
	if err := errors.Join(s.writeModuleSandboxDropIn(cfg.Module), datadir.HandOver(cfg)); err != nil {
		return err
	}
	s.Say("writing %s", datadir.DefaultConfig)
	return writeFileOwnedBy(0, 0o644, datadir.DefaultConfig, cfg.Text())
}

func writeFileOwnedBy(owner int, mode os.FileMode, path string, content []byte) error {
	if err := durable.WriteFile(path, content, 0o600); err != nil {
		return err
	}
	return errors.Join(os.Chmod(path, mode), os.Chown(path, owner, -1))
}

// errRestoreNext ends setup early: a restore needs the signatures of operators.
var errRestoreNext = errors.New("this machine is prepared. Run `strongroom restore` as in \"Restore with the safe at the node\" in disaster-recovery.md, " +
	"and then `strongroom setup` again")

// createOrJoinCluster asks how this node gets its cluster, and runs init or join.
func (s *installer) createOrJoinCluster(cfg *config.Config) error {
	way, err := s.askHowToGetCluster()
	if err != nil {
		return err
	}
	if way == "restore" {
		return errRestoreNext
	}
	var command []string
	if way == "create" {
		command, err = s.askInitArgs(cfg.Module)
	} else {
		command, err = s.askJoinArgs()
	}
	if err != nil {
		return err
	}
	s.Say("running strongroom %s", strings.Join(command, " "))
	if err = s.runSubcommand(s.In, s.Out, command...); err == nil && way == "create" {
		s.Say("now take the safe and its folder away from this machine. You need both for each node that joins")
	}
	return err
}

// startServices starts the services, also at each boot, and waits until the node verifies codes.
func (s *installer) startServices() error {
	// An earlier failure must not count for this start. A service that isn't loaded has none.
	_ = exec.CommandContext(s.ctx, "systemctl", "reset-failed", "strongroom", "strongroom-module").Run()
	for _, command := range []string{"enable --quiet strongroom", "start --no-block strongroom-module strongroom"} {
		if out, err := exec.CommandContext(s.ctx, "systemctl", strings.Fields(command)...).CombinedOutput(); err != nil {
			return fmt.Errorf("systemctl %s: %w: %s", command, err, out)
		}
	}
	s.Say("waiting for the services strongroom and strongroom-module")
	ctx, cancel := context.WithTimeout(s.ctx, time.Minute)
	defer cancel()
	problem := "it doesn't answer"
	for tick := time.Tick(200 * time.Millisecond); ; <-tick {
		nodes, err := daemon.LocalHealth(ctx, datadir.DefaultConfig)
		switch {
		case err != nil:
			return err
		case nodes[0].Ready:
			s.Say("node %s is ready", nodes[0].Node)
			return nil
		case hasServiceGivenUp(ctx):
			return errors.New("the services can't start with this machine's configuration and module. " +
				"`journalctl -u strongroom -u strongroom-module` says why. " +
				`After a new mainboard or TPM, see "Replace a node" in nodes.md`)
		case ctx.Err() != nil:
			return fmt.Errorf("the node isn't ready yet (%s). `journalctl -u strongroom -u strongroom-module` says why. A node "+
				"that joins must be reached by the others on port 7301. If you gave a host name, they must be able to resolve it", problem)
		}
		problem = nodes[0].Problem
	}
}

// hasServiceGivenUp reports whether the node or its module has failed, and systemd won't start it again.
func hasServiceGivenUp(ctx context.Context) bool {
	return exec.CommandContext(ctx, "systemctl", "is-failed", "--quiet", "strongroom", "strongroom-module").Run() == nil
}

// runSubcommand runs another command of this program. It needs a process of its own: a PKCS#11 library reads its settings only once.
func (s *installer) runSubcommand(in io.Reader, out io.Writer, args ...string) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	if s.SecretsDir != "" {
		args = append(args, "--secrets-dir", s.SecretsDir)
	}
	c := exec.CommandContext(s.ctx, program, args...)
	c.Stdin, c.Stdout, c.Stderr = in, out, s.Err
	c.Cancel = func() error { return nil } // Ctrl-C reaches it too, and it ends in order
	c.WaitDelay, c.SysProcAttr = 10*time.Second, platform.EndWithParent(syscall.SIGTERM)
	if err := c.Run(); err != nil && s.ctx.Err() != nil {
		return term.WithExit(term.ExitFailure, errors.New("setup was interrupted. Run it again to go on"))
	} else if err != nil {
		return term.WithExit(term.ExitFailure, fmt.Errorf("setup has stopped (%w). Correct the mistake, and run it again", err))
	}
	return nil
}
