package company

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"

	"strongroom.internal/api/client"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/platform"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/appliance/internal/node/datadir"
	"strongroom.internal/cluster/durable"
)

// Where the package's services have their configurations and their keys.
const (
	packageConfigs = "/etc/strongroom"
	packageKeys    = "/var/lib/strongroom-connect"
)

// folder has a connector's configuration, and the files beside it.
type folder struct {
	path        string
	credentials string // the package's folder for the connector's keys
	uid, gid    int    // of the connector's user; -1: files stay their writer's
	undoSteps   []func() error
}

// findFolder returns the package's folder, or else the one that is named, which may not exist yet.
func findFolder(p *part, named string) (*folder, error) {
	name := p.Name
	if named != "" {
		path, err := filepath.Abs(named)
		return &folder{path: path, uid: -1, gid: -1}, err
	}
	service, err := user.Lookup("strongroom-" + name)
	if err != nil {
		return nil, fmt.Errorf("this server has no user strongroom-%s: install the package there, or name a folder", name)
	}
	if os.Geteuid() != 0 {
		return nil, fmt.Errorf("only root can write to %s: run this as root, or name another server", packageConfigs)
	}
	uid, errUser := strconv.Atoi(service.Uid)
	gid, errGroup := strconv.Atoi(service.Gid)
	return &folder{path: packageConfigs, credentials: filepath.Join(packageKeys, name), uid: uid, gid: gid}, errors.Join(errUser, errGroup)
}

func (f *folder) pathOf(name string) string { return resolvePath(f.path, name) }

// createAndLock keeps another run from writing at the same time.
func (f *folder) createAndLock() (unlock func(), err error) {
	if err := os.MkdirAll(f.path, 0o700); err != nil {
		return nil, err
	}
	lock, err := os.OpenFile(f.pathOf(".connect.lock"), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	if err := platform.Lock(lock); err != nil {
		return nil, errors.Join(fmt.Errorf("locking %s: %w", f.path, err), lock.Close())
	}
	return func() { _ = lock.Close() }, nil // nothing was written to it
}

// readText returns nothing for a file that is missing.
func (f *folder) readText(name string) (string, error) {
	content, err := textfile.Read(f.pathOf(name), textfile.Small)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return string(content), err
}

// readConfig is readText for a configuration that is sent to the operator, in JSON, which must be valid UTF-8.
func (f *folder) readConfig(name string) (string, error) {
	content, err := f.readText(name)
	if err != nil {
		return "", err
	}
	repaired, err := config.RepairComments([]byte(content))
	if err != nil {
		return "", fmt.Errorf("%s: %w", f.pathOf(name), err)
	}
	return string(repaired), nil
}

// readSecret refuses the file of another service. All of them share the folder.
func (f *folder) readSecret(name string) (string, error) {
	if info, err := os.Stat(f.pathOf(name)); err == nil && f.uid >= 0 && !slices.Contains([]int{0, f.uid}, int(platform.OwnerOf(info).UID)) {
		return "", fmt.Errorf("%s belongs to another user; name another file, or give this one to the connector's user", f.pathOf(name))
	}
	text, err := f.readText(name)
	return trimLineEnds(text), err
}

// checkConnectorReads tries a file as the connector's user, so that groups, access lists and folders count.
func (f *folder) checkConnectorReads(name string) error {
	if f.uid < 0 {
		return nil
	}

	uid, gid, path := strconv.Itoa(f.uid), strconv.Itoa(f.gid), f.pathOf(name)
	trial := exec.Command("setpriv", "--reuid", uid, "--regid", gid, "--init-groups", "test", "-r", path)
	output, err := trial.CombinedOutput()
	switch {
	case err == nil:
		return nil
	case isErrorOfType[*exec.ExitError](err) && len(output) == 0:
		return fmt.Errorf("the connector's user can't read %s; name another file, or give this one to that user", path)
	}
	return fmt.Errorf("reading %s as the connector's user: %w: %s", path, err, output)
}

// hasSecret is true for a file that can't be read, so that nothing replaces it.
func (f *folder) hasSecret(name string) bool {
	secret, err := f.readSecret(name)
	return secret != "" || err != nil
}

func (f *folder) remove(name string) error { return os.RemoveAll(f.pathOf(name)) }

func (f *folder) has(name string) bool {
	_, err := os.Lstat(f.pathOf(name))
	return !errors.Is(err, fs.ErrNotExist)
}

// writePublic writes a file that everybody may read, and that the connector can't change.
func (f *folder) writePublic(name string, content []byte) error {
	if parent := filepath.Dir(f.pathOf(name)); parent != f.path {
		if err := errors.Join(os.MkdirAll(parent, 0o755), os.Chmod(parent, 0o755)); err != nil { // whatever the umask is
			return err
		}
	}
	return f.writeWithUndo(name, content, func(content []byte) error { return durable.WriteFile(f.pathOf(name), content, 0o644) })
}

// writeSecret writes a line that only the connector may read.
func (f *folder) writeSecret(name, line string) error {
	return f.writeWithUndo(name, []byte(line+"\n"), func(content []byte) error {
		return errors.Join(durable.WriteFile(f.pathOf(name), content, 0o600), f.giveToConnector(name))
	})
}

func (f *folder) writeWithUndo(name string, content []byte, write func([]byte) error) error {
	former, err := textfile.ReadBytes(f.pathOf(name), textfile.Small)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		f.undoSteps = append(f.undoSteps, func() error { return f.remove(name) })
	case err != nil:
		return err
	case slices.Equal(former, content):
		return nil
	default:
		f.undoSteps = append(f.undoSteps, func() error { return write(former) })
	}
	return write(content)
}

// undo takes back what writePublic and writeSecret have done.
func (f *folder) undo() (err error) {
	for _, step := range slices.Backward(f.undoSteps) {
		err = errors.Join(err, step())
	}
	return err
}

func (f *folder) giveToConnector(name string) error { return os.Lchown(f.pathOf(name), f.uid, f.gid) }

func (f *folder) hasKey(keys client.Folder) bool {
	return f.has(filepath.Join(string(keys), client.CertFile))
}

// ensureKey makes a connector's key unless it has one. The connector signs its own certificate, so it needs nothing more once
// operators have admitted the key.
func (f *folder) ensureKey(keys client.Folder, name string, authority []byte) error {
	if err := errors.Join(datadir.CheckLinks(f.credentials), datadir.CheckLinks(string(keys))); err != nil {
		return err
	}
	if !f.hasKey(keys) {
		if _, err := keys.NewKey(); err != nil {
			return err
		}
		if err := keys.Finish(name, authority); err != nil {
			return err
		}
	}
	if f.uid < 0 || string(keys) != f.credentials && filepath.Dir(string(keys)) != f.credentials {
		return nil
	}
	return errors.Join(f.giveToConnector(f.credentials), f.giveToConnector(string(keys)), datadir.HandOverKey(keys))
}

// mayBeUnreadable reports whether a file belongs to somebody else than the connector, and only its owner can read it.
func (f *folder) mayBeUnreadable(path string) bool {
	info, err := os.Stat(path)
	return err == nil && f.uid >= 0 && int(platform.OwnerOf(info).UID) != f.uid && info.Mode().Perm()&0o044 == 0
}
