package setup

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/platform"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/appliance/internal/node/bootstrap"
	"strongroom.internal/appliance/internal/node/datadir"
)

// askUntilValid repeats a question until the answer passes the check. An empty answer means usual, the default. A script has one try.
func (s *installer) askUntilValid(question, usual string, check func(answer string) error) (string, error) {
	if usual != "" {
		question += " [" + usual + "]"
	}
	for {
		fmt.Fprintf(s.Err, "%s: ", question)
		line, err := s.Answer()
		if err = cmp.Or(err, s.ctx.Err()); err != nil {
			return "", err
		}
		answer := cmp.Or(strings.TrimSpace(string(line)), usual)
		if err = check(answer); !term.IsTerminal(s.In) {
			fmt.Fprintln(s.Err)
		} else if err != nil {
			s.Say("%v", err)
			continue
		}
		return answer, err
	}
}

func checkReadable(path string) error {
	_, err := textfile.ReadBytes(path, textfile.Small)
	return err
}

// askHowToGetCluster returns "create", "join" or "restore".
func (s *installer) askHowToGetCluster() (string, error) {
	return s.Choose("Create a new cluster, join one, or restore a backup", "create", "join", "restore")
}

// askInitArgs returns the arguments of `strongroom init`.
func (s *installer) askInitArgs(own config.Module) ([]string, error) {
	domain, err := s.askUntilValid("Permanent name of the cluster, such as strongroom.example.com", "", config.CheckHost)
	if err != nil {
		return nil, err
	}
	s.Say("name at least three operators, each with an SSH public key. Two of them must then approve each important change")
	operators, err := s.askUntilValid("Operators, such as alice=alice.pub bob=bob.pub carol=carol.pub", "", func(answer string) error {
		_, err := (&bootstrap.InitOptions{Operators: strings.Fields(answer)}).Roster()
		return err
	})
	if err != nil {
		return nil, err
	}
	safe, err := s.askSafeConfig(own)
	command := []string{"init", "--safe", safe, "--trust-domain", strings.ToLower(domain)}
	for operator := range strings.FieldsSeq(operators) {
		command = append(command, "--operator", operator)
	}
	return command, err
}

// askSafeConfig returns the path of the safe's configuration. It writes one if there is none.
func (s *installer) askSafeConfig(own config.Module) (string, error) {
	s.Say("the safe is a second token or TPM. It gives the cluster's keys to new nodes. Its folder has its user PIN: store both together")
	dir, err := s.askUntilValid("Folder of the safe, best on a USB stick with ext4", "", func(dir string) error {
		if !filepath.IsAbs(dir) {
			return errors.New("give an absolute path, such as /media/stick/safe")
		}
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}
		return checkOwnedByRootOrCaller(filepath.Join(dir, "safe.toml"))
	})
	path := filepath.Join(dir, "safe.toml")
	if err != nil || pathExists(path) {
		return path, err
	}
	return path, s.askAndWriteSafeConfig(path, own)
}

// askAndWriteSafeConfig offers the modules of the nodes' kind.
func (s *installer) askAndWriteSafeConfig(path string, node config.Module) error {
	m, pin, err := s.askModuleAndPIN("the safe", node)
	if err != nil {
		return err
	}
	defer pin.Destroy()
	s.Say("testing the safe like a node's module. Its security officer's turn comes afterwards, when the cluster is created")
	return writeSafeConfig(path, m, pin.Reveal(), func(draft *config.Config) error {
		return s.runDraftCheck(draftCheck{command: "module", path: path, text: draft.Text("module")})
	})
}

// checkOwnedByRootOrCaller refuses a path of which a part belongs to another user than root or the caller of sudo. The safe's
// configuration names a library, which runs as root and gets both PINs.
func checkOwnedByRootOrCaller(path string) error {
	for ; path != "/"; path = filepath.Dir(path) {
		if info, err := os.Lstat(path); err == nil {
			if uid := fmt.Sprint(platform.OwnerOf(info).UID); uid != "0" && uid != os.Getenv("SUDO_UID") {
				return fmt.Errorf("%s belongs to user %s, who could change the safe's configuration; give a folder of root", path, uid)
			}
		}
	}
	return nil
}

// safePINFile has the user PIN of a token, in the safe's folder.
const safePINFile = "safe.pin"

// writeSafeConfig writes nothing unless the trial passes. So the next run asks again, and doesn't try a wrong PIN twice.
func writeSafeConfig(path string, m config.Module, pin []byte, trial func(draft *config.Config) error) error {
	c := config.Defaults()
	if c.Module = m; m.Kind == config.PKCS11 {
		c.Module.PINFile = filepath.Join(filepath.Dir(path), safePINFile)
	}
	if err := writePINAfterTrial(c, os.Geteuid(), pin, trial); err != nil {
		return err
	}
	return writeFileOwnedBy(os.Geteuid(), 0o600, path, c.Text("module"))
}

// askJoinArgs returns the arguments of `strongroom join`.
func (s *installer) askJoinArgs() ([]string, error) {
	peer, err := s.askUntilValid("Address of a node of the cluster, such as n1.example.com:7300", "", checkPeerAddress)
	if err != nil {
		return nil, err
	}
	authority, err := s.askUntilValid("Copy of the file "+filepath.Join(nodeData, datadir.AuthorityFile)+" of that node", datadir.AuthorityFile, checkReadable)
	return []string{"join", "--peer", peer, "--authority", authority}, err
}

// checkPeerAddress tries whether a node's API can be reached at an address.
func checkPeerAddress(answer string) error {
	address := strings.TrimPrefix(answer, "https://")
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return fmt.Errorf("%q isn't HOST:PORT. Give the port of the node's API too, 7300 by default", answer)
	}
	if port == "7301" {
		return errors.New("7301 is the port for members; a new node joins through the API, on port 7300")
	}
	c, err := net.DialTimeout("tcp", address, dialTimeout)
	if err != nil {
		return fmt.Errorf("%w. Check the address, that the node runs, and that its firewall lets this machine in", err)
	}
	return c.Close()
}

// dialTimeout bounds the test whether a node of the cluster can be reached.
const dialTimeout = 3 * time.Second
